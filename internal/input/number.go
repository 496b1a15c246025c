package input

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// Number is an exact number with an optional unit suffix.
type Number struct {
	Value *big.Rat
	Unit  string // as typed; empty if there is none
}

// errNotNumber is for input that does not resemble a number. Other errors suggest a
// correction.
var errNotNumber = errors.New("the value is not a number")

// IsNoNumber reports whether an error from ParseNumber means only that the input is
// not a number, and so has no hint worth showing.
func IsNoNumber(err error) bool { return errors.Is(err, errNotNumber) }

// maxDigits limits the work spent on one number. Callers that need an int64 check
// the range themselves.
const maxDigits = 40

const (
	groupSeparators = `,_' \x{2019}\x{a0}\x{202f}\x{2009}`
	unitPattern     = `[\s\x{a0}\x{202f}]*(\pL[\pL/]*)?`
)

var (
	decimalPattern = lazyregexp.New(`^([0-9]{1,3}(?:[` + groupSeparators + `][0-9]{3})+|[0-9]+(?:_[0-9]+)*|)(?:\.([0-9]*))?(?:[eE]([+-]?[0-9]{1,2}))?` + unitPattern + `$`)
	// prefixedIntPattern matches a hexadecimal, octal or binary integer.
	prefixedIntPattern = lazyregexp.New(`^0([xX][0-9a-fA-F]+|[oO][0-7]+|[bB][01]+)$`)
	// decimalCommaPattern matches a number with a comma as its decimal point.
	decimalCommaPattern = lazyregexp.New(`^([0-9]+),([0-9]+)` + unitPattern + `$`)
)

// ParseNumber parses an amount, a count or a limit. 010 is ten, 16,384 has a
// thousands separator, 1e3 is a thousand, and 0x10 is sixteen. Ambiguous input such
// as 1.500 is rejected with an error that gives both readings. A decimal comma is
// also rejected.
func ParseNumber(text string) (Number, error) { return parseNumber(text, false) }

// parseNumber implements ParseNumber. If ratio is true, a point is always a decimal
// point, and a comma is never a thousands separator.
func parseNumber(text string, ratio bool) (Number, error) {
	text = Trim(text)
	if len(text) > maxDigits {
		return Number{}, errNotNumber
	}
	unsigned, negative := strings.CutPrefix(strings.Replace(text, "\u2212", "-", 1), "-")
	if !negative {
		unsigned = strings.TrimPrefix(unsigned, "+")
	}
	n, err := parseUnsigned(unsigned, ratio)
	if err == nil && negative {
		n.Value.Neg(n.Value)
	}
	return n, err
}

func parseUnsigned(text string, ratio bool) (Number, error) {
	if prefixedIntPattern.MatchString(text) {
		integer, _ := new(big.Int).SetString(text, 0)
		return Number{Value: new(big.Rat).SetInt(integer)}, nil
	}
	parts := decimalPattern.FindStringSubmatch(text)
	hasDigits := parts != nil && (parts[1] != "" || parts[2] != "")
	if !hasDigits {
		return Number{}, commaError(text)
	}
	digits, fraction, exponent, unit := parts[1], parts[2], parts[3], parts[4]
	integer := onlyDigits(digits)
	grouped := integer != digits
	switch {
	case !grouped:
	case !hasUniformSeparator(digits):
		return Number{}, errNotNumber
	case digits[0] == '0', ratio && strings.Contains(digits, ","):
		return Number{}, commaError(text)
	}
	if len(fraction) == 3 && !grouped && !ratio && exponent == "" && strings.Trim(integer, "0") != "" && len(integer) <= 3 {
		truncate := strings.TrimRight(fraction, "0")
		if truncate == "" {
			truncate = "0"
		}
		return Number{}, fmt.Errorf("the number is ambiguous, and could mean %s%s%s or %s.%s%s: omit the point, or use a number of decimals other than three",
			integer, fraction, unit, integer, truncate, unit)
	}
	value, ok := new(big.Rat).SetString("0" + integer + "." + fraction + "0")
	if !ok {
		return Number{}, errNotNumber
	}
	if exponent != "" {
		power, _ := strconv.Atoi(exponent) // at most two digits, so it cannot fail
		size := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(power, -power))), nil))
		if power < 0 {
			size.Inv(size)
		}
		value.Mul(value, size)
	}
	return Number{Value: value, Unit: unit}, nil
}

// commaError suggests a correction for a comma that is not a thousands separator.
func commaError(text string) error {
	parts := decimalCommaPattern.FindStringSubmatch(text)
	if parts == nil {
		return errNotNumber
	}
	integer, fraction, unit := parts[1], parts[2], parts[3]
	if integer[0] == '0' && integer != "0" {
		return errNotNumber
	}
	if len(fraction) == 3 && len(integer) <= 3 && integer != "0" {
		return fmt.Errorf("the number is ambiguous: write either %s%s%s or %s.%s%s", integer, fraction, unit, integer, fraction, unit)
	}
	return fmt.Errorf("a comma can only separate thousands; for a decimal number, write %s.%s%s", integer, fraction, unit)
}

func onlyDigits(text string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, text)
}

// hasUniformSeparator reports whether all digit groups use the same separator.
func hasUniformSeparator(digits string) bool {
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

// Integer parses an integer, such as a count or a limit.
func Integer(text string) (int64, error) {
	integer, err := parseInteger(text, "a whole number")
	if err == nil && !integer.IsInt64() {
		err = fmt.Errorf("a whole number is needed, but %q is too large", text)
	}
	if err != nil {
		return 0, err
	}
	return integer.Int64(), nil
}

// Natural parses a non-negative integer, such as a generation.
func Natural(text string) (uint64, error) {
	const expected = "a whole number that is not negative"
	integer, err := parseInteger(text, expected)
	if err == nil && !integer.IsUint64() {
		err = fmt.Errorf("%s is needed, not %q", expected, text)
	}
	if err != nil {
		return 0, err
	}
	return integer.Uint64(), nil
}

func parseInteger(text, expected string) (*big.Int, error) {
	n, err := ParseNumber(text)
	if err == nil && (n.Unit != "" || !n.Value.IsInt()) {
		err = errNotNumber
	}
	if err != nil {
		return nil, expectedError(expected, text, err)
	}
	return n.Value.Num(), nil
}

// Ratio parses a finite decimal number, such as an allocation ratio.
func Ratio(text string) (float64, error) {
	n, err := parseNumber(text, true)
	if err == nil && n.Unit != "" {
		err = errNotNumber
	}
	if err != nil {
		return 0, expectedError("a number", text, err)
	}
	ratio, _ := n.Value.Float64()
	return ratio, nil
}

// expectedError returns an error that names the expected kind of value, with err's
// hint if it has one.
func expectedError(expected, text string, err error) error {
	if errors.Is(err, errNotNumber) {
		return fmt.Errorf("%s is needed, not %q", expected, text)
	}
	return fmt.Errorf("%s is needed, not %q: %w", expected, text, err)
}
