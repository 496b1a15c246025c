package gpu

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Words splits a name into its runs of ASCII letters and digits, in upper case.
func Words(name string) []string {
	words := splitWords(name)
	for i, word := range words {
		words[i] = strings.ToUpper(word)
	}
	return words
}

func splitWords(name string) []string {
	return strings.FieldsFunc(name, isSeparator)
}

func isSeparator(r rune) bool {
	return (r < '0' || r > '9') && (r < 'A' || r > 'Z') && (r < 'a' || r > 'z')
}

// NamesWithIgnoredSigns returns the names in pattern that have characters which Matches ignores. Blanks do not
// count, nor does a single sign that joins two words as in "A100-SXM4" and "1g.10gb+me".
func NamesWithIgnoredSigns(pattern string) []string {
	var all []string
	for term := range strings.SplitSeq(pattern, ",") {
		for name := range strings.SplitSeq(strings.TrimPrefix(strings.TrimSpace(term), "!"), "|") {
			if slices.ContainsFunc(strings.Fields(name), hasIgnoredSign) {
				all = append(all, name)
			}
		}
	}
	return all
}

func hasIgnoredSign(field string) bool {
	return joiners.Replace(field) != strings.Join(splitWords(field), " ")
}

var joiners = strings.NewReplacer("-", " ", "_", " ", ".", " ", "+", " ")

// CheckPattern returns an error if Matches could misread a pattern.
func CheckPattern(pattern string) error {
	for term := range strings.SplitSeq(pattern, ",") {
		names, negated := strings.CutPrefix(strings.TrimSpace(term), "!")
		negatesSeveral := negated && strings.Contains(names, "|")
		if negatesSeveral || strings.Contains(names, "!") {
			return fmt.Errorf("%q is ambiguous: ! applies to a single name; to exclude several, separate them with commas, as in !h100,!a100", term)
		}
		for name := range strings.SplitSeq(names, "|") {
			if len(Words(name)) == 0 {
				return fmt.Errorf("%q has a name with no letter or digit; write a word of the GPU's name, such as a100", pattern)
			}
			if strings.ContainsAny(name, comparisons) {
				return fmt.Errorf("%q would select exactly that model, because models have no order; list those that will do, as in 'a100|h100'", term)
			}
			if looksNegated(name) {
				return fmt.Errorf("%q would select the model, not exclude it; to exclude one, write ! and separate it with a comma, as in !h100 or 'a100,!pcie'", term)
			}
		}
	}
	return nil
}

// comparisons are the signs for "more" and "less". Words drops them.
const comparisons = "<>\u2264\u2265"

// otherNegations are signs that mean "not" elsewhere, or look like one that does. Words drops them.
const otherNegations = "-^~\u00ac\u00a1\uff01\uff0d\u2010\u2011\u2013\u2014\u2212\u2260"

// looksNegated reports whether a name, or one of its words, begins with one of otherNegations.
func looksNegated(name string) bool {
	for i, word := range strings.Fields(name) {
		word = strings.TrimLeft(word, `([{"'\`)
		rest := strings.TrimLeft(word, otherNegations)
		if rest != word && (rest != "" || i == 0) { // "A100 - 80GB" is a name
			return true
		}
	}
	return false
}

// UselessNames returns the names in pattern that have no effect, because no GPU with some of the traits could
// have them: exclusions, and alternatives to a name that does match.
func UselessNames(pattern string, traits []string) (excluded, alternatives []string) {
	models, sizes := []string{""}, []int64{0}
	for _, trait := range traits {
		if f := Read([]string{trait}, "", ""); f.Model != "" {
			models = append(models, f.Model)
		} else if f.statedGiB > 0 {
			sizes = append(sizes, f.statedGiB)
		}
	}
	exists := func(name string) bool {
		return slices.ContainsFunc(models, func(model string) bool {
			return slices.ContainsFunc(sizes, func(gib int64) bool { return Facts{Model: model, statedGiB: gib}.hasName(name) })
		})
	}
	for term := range strings.SplitSeq(pattern, ",") {
		text, negated := strings.CutPrefix(strings.TrimSpace(term), "!")
		names := strings.Split(text, "|")
		unmatched := slices.DeleteFunc(slices.Clone(names), exists)
		if negated {
			excluded = append(excluded, unmatched...)
		} else if len(unmatched) < len(names) {
			alternatives = append(alternatives, unmatched...)
		}
	}
	return excluded, alternatives
}

// Matches reports whether the GPU meets all of a pattern's conditions, which commas
// separate. A condition is NAME, !NAME or NAME|NAME.
//
// A GPU has a NAME if each of its words is a whole word of the model's name,
// in any case: "a100" matches "NVIDIA A100-SXM4-80GB", and "a10" does not. A size
// such as "80GB" also matches the nominal memory, so a GPU matches its own ShortName.
// A MIG instance does not match the size of its card.
func (f Facts) Matches(pattern string) bool {
	for term := range strings.SplitSeq(pattern, ",") {
		names, negated := strings.CutPrefix(strings.TrimSpace(term), "!")
		if slices.ContainsFunc(strings.Split(names, "|"), f.hasName) == negated {
			return false
		}
	}
	return true
}

func (f Facts) hasName(text string) bool {
	have, gib := Words(f.Model), f.NominalGiB()
	for _, word := range Words(text) {
		size := parseSize(word)
		if size > 0 && size == gib {
			continue
		}
		if !slices.Contains(have, word) {
			return false
		}
		if size > 0 && gib > 0 && slices.Contains(have, "MIG") {
			return false
		}
	}
	return true
}

// NominalGiB returns the memory that the GPU is sold with, or 0 if it is unknown.
func (f Facts) NominalGiB() int64 {
	if f.MemoryMiB <= 0 {
		return f.statedGiB
	}
	return nominalGiB(f.Model, f.MemoryMiB)
}

// eccSizesGiB are the nominal sizes of cards on which ECC may take up 1/16 of the memory.
var eccSizesGiB = []int64{4, 6, 8, 12, 16, 20, 24, 32, 48}

// nominalGiB derives the advertised size from the smaller size that the driver reports. A fixed
// tolerance would not work: a T4 reports 94% of its 16 GiB, but an 80 GiB H100 reports 98% of 81 GiB.
func nominalGiB(model string, mib int64) int64 {
	if mib <= 0 {
		return 0
	}
	for _, word := range slices.Backward(Words(model)) { // last word first, so that a MIG profile's size wins
		if size := parseSize(word) * 1024; mib*100 >= size*85 && mib*100 <= size*101 {
			return size / 1024
		}
	}
	for _, gib := range eccSizesGiB {
		if size := gib * 1024; mib*12 > size*11 && mib*1000 <= size*940 { // exactly 11 GiB is a real size, not 12 with ECC
			return gib
		}
	}
	return (mib + 1023) / 1024
}

// omittedWords are makers, brands, form factors and memory types.
var omittedWords = []string{"NVIDIA", "AMD", "INTEL", "TESLA", "GEFORCE", "INSTINCT", "RADEON", "GENERATION", "PCIE", "OAM"}

// ShortName returns the model and its nominal memory as people write them, such as
// "H100 80GB" or "A100 MIG 1g.20gb". It is empty if neither is known. Variants of a
// card, such as PCIe and SXM, have the same short name.
func (f Facts) ShortName() string {
	card, profile, _ := strings.Cut(f.Model, " MIG ")
	words := slices.DeleteFunc(splitWords(card), func(word string) bool {
		word = strings.ToUpper(word)
		if slices.Contains(omittedWords, word) || strings.HasPrefix(word, "SXM") || strings.HasPrefix(word, "HBM") {
			return true
		}
		return parseSize(word) > 0 && f.NominalGiB() > 0
	})
	if len(words) == 0 {
		words = splitWords(card)
	}
	switch {
	case profile != "":
		words = append(words, "MIG", strings.ToLower(strings.Join(splitWords(profile), ".")))
	case f.NominalGiB() > 0:
		words = append(words, sizeWord(f.NominalGiB()))
	}
	return strings.Join(words, " ")
}

func sizeWord(gib int64) string { return strconv.FormatInt(gib, 10) + "GB" }

// parseSize returns 80 for "80GB", and 0 for a word that is no size.
func parseSize(word string) int64 {
	if digits, ok := strings.CutSuffix(word, "GB"); ok {
		return parseNumber(digits)
	}
	return 0
}
