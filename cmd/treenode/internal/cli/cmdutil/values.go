package cmdutil

import (
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cluster/input"
)

// readers read the values of flags by their type, as files are read: pflag takes 010 for
// eight, knows no days, and of the ways to say yes only some.
var readers = map[string]func(string) (string, error){
	"int":      plainly(input.Whole),
	"int64":    plainly(input.Whole),
	"uint64":   plainly(input.Natural),
	"float64":  plainly(input.Ratio),
	"duration": plainly(input.Duration),
	"bool":     plainly(input.Bool),
}

// plainly is a reader whose result is written again as pflag reads it.
func plainly[T int64 | uint64 | float64 | time.Duration | bool](read func(string) (T, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		value, err := read(text)
		if f, is := any(value).(float64); is {
			return strconv.FormatFloat(f, 'g', -1, 64), err
		}
		return fmt.Sprint(value), err
	}
}

// typedValue is a flag's value that is set to what people type.
type typedValue struct {
	pflag.Value
	read func(string) (string, error)
}

// Set implements pflag.Value.
func (v typedValue) Set(text string) error {
	plain, err := v.read(text)
	if err != nil {
		return err
	}
	return v.Value.Set(plain)
}

// AcceptTypedValues has all flags of a command, and of those below it, read as people type them,
// whether they come from the command line, the environment or a file.
func AcceptTypedValues(cmd *cobra.Command) {
	wrap := func(f *pflag.Flag) {
		if _, done := f.Value.(typedValue); done {
			return
		}
		if read := readers[f.Value.Type()]; read != nil {
			f.Value = typedValue{f.Value, read}
		}
	}
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, below := range cmd.Commands() {
		AcceptTypedValues(below)
	}
}
