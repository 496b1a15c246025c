package input

import (
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/treenode/treenode/internal/lazyregexp"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
	year = 365 * day
)

// durationUnits lists the accepted time units. "M" is left out, because it could
// mean month or minute.
var durationUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day, "w": week, "week": week, "weeks": week, "y": year, "year": year, "years": year,
}

// durationPartPattern matches a number and its unit.
var durationPartPattern = lazyregexp.New(`^\s*([0-9][0-9.,_]*|\.[0-9]+)\s*(\pL+)\s*`)

// Duration parses a duration such as 30s, 1h30m, 7d or "2 weeks". A day is 24 hours
// and a year is 365 days.
func Duration(text string) (time.Duration, error) {
	invalid := func(detail string) error {
		return fmt.Errorf("a duration such as 30s, 5m or 7d is needed, not %q%s", text, detail)
	}
	rest, negative := strings.CutPrefix(Trim(text), "-")
	rest = strings.TrimPrefix(rest, "+")
	if rest == "0" {
		return 0, nil
	}
	if rest == "" || len(rest) > 2*maxDigits {
		return 0, invalid("")
	}
	if n, err := ParseNumber(rest); err == nil && n.Unit == "" {
		return 0, invalid(fmt.Sprintf(": write %ss for seconds", rest))
	}
	sum := new(big.Rat)
	for rest != "" {
		part := durationPartPattern.FindStringSubmatch(rest)
		if part == nil {
			return 0, invalid("")
		}
		rest = rest[len(part[0]):]
		unit, known := durationUnits[part[2]]
		if !known && part[2] != "M" {
			unit, known = durationUnits[strings.ToLower(part[2])]
		}
		if !known {
			return 0, invalid(fmt.Sprintf(": %s is not a unit of time", part[2]))
		}
		n, err := parseNumber(part[1], true)
		if err != nil {
			return 0, invalid(": " + err.Error())
		}
		sum.Add(sum, n.Value.Mul(n.Value, new(big.Rat).SetInt64(int64(unit))))
	}
	integer := new(big.Int).Quo(sum.Num(), sum.Denom())
	if negative {
		integer.Neg(integer)
	}
	if !integer.IsInt64() {
		return 0, invalid(": the duration is too long")
	}
	return time.Duration(integer.Int64()), nil
}
