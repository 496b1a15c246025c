package cmdutil

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cluster/input"
)

// flagParsers parse flag values, by pflag type, with the same rules as files. pflag itself reads
// 010 as eight, has no unit for days, and rejects "yes".
var flagParsers = map[string]func(string) (string, error){
	"int":      canonicalize(input.Whole),
	"int64":    canonicalize(input.Whole),
	"uint64":   canonicalize(input.Natural),
	"float64":  canonicalize(input.Ratio),
	"duration": canonicalize(input.Duration),
	"bool":     canonicalize(input.Bool),
}

// keywordFlags take one of a few lower-case words, which may be written in any case.
var keywordFlags = []string{"log-level", "log-format", "auth", "policy-mode", "candidates-order", "candidates-prefer"}

// canonicalize wraps a parser so that it returns the value in the form that pflag accepts.
func canonicalize[T int64 | uint64 | float64 | time.Duration | bool](read func(string) (T, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		value, err := read(text)
		if f, is := any(value).(float64); is {
			return strconv.FormatFloat(f, 'g', -1, 64), err
		}
		return fmt.Sprint(value), err
	}
}

// typedValue is a flag value that runs its input through one of flagParsers.
type typedValue struct {
	pflag.Value
	read func(string) (string, error)
}

// Set implements pflag.Value.
func (v typedValue) Set(text string) error {
	canonical, err := v.read(text)
	if err != nil {
		return err
	}
	return v.Value.Set(canonical)
}

// AcceptTypedValues makes all flags of cmd and its subcommands use flagParsers, whether a value
// comes from the command line, the environment or a file.
func AcceptTypedValues(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if _, done := f.Value.(typedValue); done {
			return
		}
		if read := flagParsers[f.Value.Type()]; read != nil {
			f.Value = typedValue{f.Value, read}
		} else if slices.Contains(keywordFlags, f.Name) {
			f.Value = typedValue{f.Value, func(text string) (string, error) { return strings.ToLower(input.Trim(text)), nil }}
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, sub := range cmd.Commands() {
		AcceptTypedValues(sub)
	}
}
