package cmdutil

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/internal/input"
)

// This file rejects the command lines that a shell makes from an unset variable. Without the value, a command would
// select more than was meant, or something else.

// mayBeEmpty is the annotation that AllowEmpty sets.
const mayBeEmpty = "may-be-empty"

// addressFlags list addresses of one cluster. An empty entry beside another selects nothing else.
var addressFlags = []string{"endpoint", "join", "set-endpoints"}

// selectingFlags narrow what a command acts on. Their variables must not be empty either, whereas any other empty variable
// counts as unset.
var selectingFlags = []string{
	"below", "class", "consumer", "device", "exclude", "gpu-memory", "gpus", "in-one", "in-tree", "member-of", "model", "name",
	"project", "root-trait", "trait", "type", "user",
}

// AllowEmpty marks flags for which an empty value has a meaning, or selects nothing.
func AllowEmpty(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		if err := flags.SetAnnotation(name, mayBeEmpty, []string{}); err != nil {
			panic(err) // programming error
		}
	}
}

// listValue is the value of a list flag. It remembers its input, because pflag drops an empty value.
type listValue struct {
	pflag.Value
	pflag.SliceValue
	given []string
}

// Set implements pflag.Value.
func (v *listValue) Set(text string) error {
	v.given = append(v.given, text)
	return v.Value.Set(text)
}

// RejectEmpty returns a usage error if an argument, a flag's value or an entry of a list is empty, or if a flag has taken
// the next flag as its value. It also checks the variables of selectingFlags. It needs AcceptTypedValues, and
// must run before ApplyEnvironment.
func RejectEmpty(cmd *cobra.Command, args []string) (err error) {
	if cmd.DisableFlagParsing {
		return nil // the arguments are another command's, or are being completed
	}
	isInternal := false // treenode has made the command line from one that was checked
	cmd.Flags().Visit(func(f *pflag.Flag) {
		isInternal = isInternal || f.Hidden
		for _, text := range givenValues(f) {
			err = cmp.Or(err, checkValue(cmd.Flags(), f, text))
		}
	})
	if !isInternal {
		err = cmp.Or(err, checkVariables(cmd.Flags()))
	}
	if strings.Contains(cmd.Use, "-- COMMAND") {
		args = args[:min(len(args), 1)] // the others are the program's own
	}
	if i := slices.IndexFunc(args, isBlank); i >= 0 && err == nil {
		return Usagef("argument %d is empty; a variable may not be set\nUsage: %s", i+1, cmd.UseLine())
	}
	return err
}

// checkVariables returns a usage error if a variable would set one of selectingFlags, but is empty or has an empty entry.
func checkVariables(flags *pflag.FlagSet) error {
	for _, name := range selectingFlags {
		f, variable := flags.Lookup(name), variableOf(name)
		text, isSet := os.LookupEnv(variable)
		if isSet && f != nil && readsVariable(f) && slices.ContainsFunc(entriesOf(f, input.Variable(text)), isBlank) {
			return Usagef("%s is empty or has an empty entry, so the command would select more than may be meant. Give a value, or run: unset %[1]s", variable)
		}
	}
	return nil
}

func entriesOf(f *pflag.Flag, text string) []string {
	if f.Value.Type() == listType {
		return strings.Split(text, ",")
	}
	return []string{text}
}

func givenValues(f *pflag.Flag) []string {
	switch v := f.Value.(type) {
	case *typedValue:
		return v.given
	case *listValue:
		return v.given
	}
	return nil
}

func checkValue(flags *pflag.FlagSet, f *pflag.Flag, text string) error {
	entries := entriesOf(f, text)
	const advice = "a variable may not be set. Give a value, or leave the flag out"
	switch name, _, _ := strings.Cut(text, "="); {
	case isFlag(flags, name):
		return Usagef("--%s: the value is missing before %s; %s", f.Name, name, advice)
	case !slices.ContainsFunc(entries, isBlank):
	case len(entries) == 1 && f.Annotations[mayBeEmpty] != nil:
	case len(entries) == 1:
		return Usagef("--%s: the value is empty; %s", f.Name, advice)
	case !slices.Contains(addressFlags, f.Name) || len(input.List(text)) == 0:
		return Usagef("--%s: an entry of the list is empty; a variable may not be set. Give the entry, or remove its comma", f.Name)
	}
	return nil
}

// isFlag reports whether word is one of flags, or the "--" that ends them.
func isFlag(flags *pflag.FlagSet, word string) bool {
	if name, isLong := strings.CutPrefix(word, "--"); isLong {
		return name == "" || flags.Lookup(name) != nil
	}
	return len(word) == 2 && word[0] == '-' && flags.ShorthandLookup(word[1:]) != nil
}

func isBlank(text string) bool { return input.Trim(text) == "" }
