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

// durations are the units of time. An M alone is a month for some and a minute for
// others.
var durations = map[string]time.Duration{
	"ns": time.Nanosecond, "us": time.Microsecond, "µs": time.Microsecond, "μs": time.Microsecond, "ms": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": day, "day": day, "days": day, "w": week, "week": week, "weeks": week, "y": year, "year": year, "years": year,
}

// durationPart is a number and its unit.
var durationPart = lazyregexp.New(`^\s*([0-9][0-9.,_]*|\.[0-9]+)\s*(\pL+)\s*`)

// Duration reads how long something takes: 30s, 1h30m, 7d, 2 weeks. A day has 24 hours and
// a year 365 days.
func Duration(text string) (time.Duration, error) {
	refuse := func(why string) error {
		return fmt.Errorf("a duration such as 30s, 5m or 7d is needed, not %q%s", text, why)
	}
	rest, minus := strings.CutPrefix(Trim(text), "-")
	rest = strings.TrimPrefix(rest, "+")
	if rest == "0" {
		return 0, nil
	}
	if rest == "" || len(rest) > 2*digitsMax {
		return 0, refuse("")
	}
	if n, err := ParseNumber(rest); err == nil && n.Unit == "" {
		return 0, refuse(fmt.Sprintf(": write %ss for seconds", rest))
	}
	sum := new(big.Rat)
	for rest != "" {
		part := durationPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, refuse("")
		}
		rest = rest[len(part[0]):]
		unit, known := durations[part[2]]
		if !known && part[2] != "M" {
			unit, known = durations[strings.ToLower(part[2])]
		}
		if !known {
			return 0, refuse(fmt.Sprintf(": %s is no unit of time", part[2]))
		}
		n, err := parseNumber(part[1], true)
		if err != nil {
			return 0, refuse(": " + err.Error())
		}
		sum.Add(sum, n.Value.Mul(n.Value, new(big.Rat).SetInt64(int64(unit))))
	}
	whole := new(big.Int).Quo(sum.Num(), sum.Denom())
	if minus {
		whole.Neg(whole)
	}
	if !whole.IsInt64() {
		return 0, refuse(": it is too long")
	}
	return time.Duration(whole.Int64()), nil
}
