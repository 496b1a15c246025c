package input

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// Number is a number as people write it, exactly, with the unit behind it.
type Number struct {
	Value *big.Rat
	Unit  string // as it was typed; empty where there is none
}

// errNoNumber is about what is no number at all; other errors say what was meant.
var errNoNumber = errors.New("it is no number")

// IsNoNumber reports whether an error of ParseNumber says only that: there is nothing to
// add to what the text should be.
func IsNoNumber(err error) bool { return errors.Is(err, errNoNumber) }

// digitsMax bounds the work for one number. What is larger than an int64 is refused
// by whoever wants one.
const digitsMax = 40

const (
	groupSigns = `,_' \x{2019}\x{a0}\x{202f}\x{2009}`
	unitForm   = `[\s\x{a0}\x{202f}]*(\pL[\pL/]*)?`
)

var (
	decimalForm = lazyregexp.New(`^([0-9]{1,3}(?:[` + groupSigns + `][0-9]{3})+|[0-9]+(?:_[0-9]+)*|)(?:\.([0-9]*))?(?:[eE]([+-]?[0-9]{1,2}))?` + unitForm + `$`)
	// basedForm is a whole number of another base, as programmers write it.
	basedForm = lazyregexp.New(`^0([xX][0-9a-fA-F]+|[oO][0-7]+|[bB][01]+)$`)
	// commaForm has a comma where a point belongs.
	commaForm = lazyregexp.New(`^([0-9]+),([0-9]+)` + unitForm + `$`)
)

// ParseNumber reads an amount, a count or a limit: 010 is ten, 16,384 has its thousands
// in a group, 1e3 is a thousand, 0x10 sixteen. What has two meanings is refused with both, as
// 1.500, and so is a comma in place of the decimal point.
func ParseNumber(text string) (Number, error) { return parseNumber(text, false) }

// parseNumber is ParseNumber; a ratio has its decimals behind the point, however many
// they are, and no thousands.
func parseNumber(text string, ratio bool) (Number, error) {
	text = Trim(text)
	if len(text) > digitsMax {
		return Number{}, errNoNumber
	}
	unsigned, minus := strings.CutPrefix(strings.Replace(text, "\u2212", "-", 1), "-")
	if !minus {
		unsigned = strings.TrimPrefix(unsigned, "+")
	}
	n, err := parseUnsigned(unsigned, ratio)
	if err == nil && minus {
		n.Value.Neg(n.Value)
	}
	return n, err
}

func parseUnsigned(text string, ratio bool) (Number, error) {
	if basedForm.MatchString(text) {
		whole, _ := new(big.Int).SetString(text, 0)
		return Number{Value: new(big.Rat).SetInt(whole)}, nil
	}
	parts := decimalForm.FindStringSubmatch(text)
	if parts == nil || parts[1] == "" && parts[2] == "" {
		return Number{}, withComma(text)
	}
	digits, fraction, exponent, unit := parts[1], parts[2], parts[3], parts[4]
	whole := onlyDigits(digits)
	grouped := whole != digits
	switch {
	case !grouped:
	case !oneSeparator(digits):
		return Number{}, errNoNumber
	case digits[0] == '0' || ratio && strings.Contains(digits, ","):
		return Number{}, withComma(text)
	}
	if len(fraction) == 3 && !grouped && !ratio && exponent == "" && strings.Trim(whole, "0") != "" && len(whole) <= 3 {
		short := strings.TrimRight(fraction, "0")
		if short == "" {
			short = "0"
		}
		return Number{}, fmt.Errorf("it can be read as %s%s%s or as %s.%s%s: leave out the point, or write a digit more or less behind it",
			whole, fraction, unit, whole, short, unit)
	}
	value, ok := new(big.Rat).SetString("0" + whole + "." + fraction + "0")
	if !ok {
		return Number{}, errNoNumber
	}
	if exponent != "" {
		power, _ := strconv.Atoi(exponent) // two digits
		size := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(power, -power))), nil))
		if power < 0 {
			size.Inv(size)
		}
		value.Mul(value, size)
	}
	return Number{Value: value, Unit: unit}, nil
}

// withComma says what was meant by a comma that parts no thousands.
func withComma(text string) error {
	parts := commaForm.FindStringSubmatch(text)
	if parts == nil {
		return errNoNumber
	}
	whole, fraction, unit := parts[1], parts[2], parts[3]
	if whole[0] == '0' && whole != "0" {
		return errNoNumber
	}
	if len(fraction) == 3 && len(whole) <= 3 && whole != "0" {
		return fmt.Errorf("it can be read as %s%s%s or as %s.%s%s: write one of them", whole, fraction, unit, whole, fraction, unit)
	}
	return fmt.Errorf("the comma parts thousands only; write %s.%s%s", whole, fraction, unit)
}

func onlyDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, text)
}

// oneSeparator tells whether all groups of digits are parted alike.
func oneSeparator(digits string) bool {
	first := rune(0)
	for _, r := range digits {
		if r >= '0' && r <= '9' {
			continue
		}
		if first == 0 {
			first = r
		}
		if r != first {
			return false
		}
	}
	return true
}

// Whole reads a count or a limit.
func Whole(text string) (int64, error) {
	whole, err := wholeOf(text, "a whole number")
	if err == nil && !whole.IsInt64() {
		err = fmt.Errorf("a whole number is needed, not %q: it is too large", text)
	}
	if err != nil {
		return 0, err
	}
	return whole.Int64(), nil
}

// Natural reads a count that is not negative, such as a generation.
func Natural(text string) (uint64, error) {
	const wanted = "a whole number that is not negative"
	whole, err := wholeOf(text, wanted)
	if err == nil && !whole.IsUint64() {
		err = fmt.Errorf("%s is needed, not %q", wanted, text)
	}
	if err != nil {
		return 0, err
	}
	return whole.Uint64(), nil
}

func wholeOf(text, wanted string) (*big.Int, error) {
	n, err := ParseNumber(text)
	if err == nil && (n.Unit != "" || !n.Value.IsInt()) {
		err = errNoNumber
	}
	if err != nil {
		return nil, needed(wanted, text, err)
	}
	return n.Value.Num(), nil
}

// Ratio reads a number that may have decimals, such as an allocation ratio. There is no
// infinite one.
func Ratio(text string) (float64, error) {
	n, err := parseNumber(text, true)
	if err == nil && n.Unit != "" {
		err = errNoNumber
	}
	if err != nil {
		return 0, needed("a number", text, err)
	}
	ratio, _ := n.Value.Float64()
	return ratio, nil
}

// needed says what is wanted in place of a text, and what is wrong with it where that
// is not plain.
func needed(wanted, text string, err error) error {
	if errors.Is(err, errNoNumber) {
		return fmt.Errorf("%s is needed, not %q", wanted, text)
	}
	return fmt.Errorf("%s is needed, not %q: %w", wanted, text, err)
}
