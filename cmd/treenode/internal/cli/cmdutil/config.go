package cmdutil

import (
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cluster/input/document"
)

const (
	// EnvPrefix begins the name of every environment variable that sets a flag.
	EnvPrefix      = "TREENODE_"
	configBytesMax = 1 << 20
	// listType is what pflag calls a flag that holds a list.
	listType = "stringSlice"
)

// ApplyEnvironment sets the flags that the command line left alone from TREENODE_
// variables. One that is empty is as good as none.
func ApplyEnvironment(cmd *cobra.Command) error {
	var failed error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		variable := variableOf(f.Name)
		value := input.Variable(os.Getenv(variable))
		if value == "" || f.Changed || f.Name == "help" || failed != nil || IsJobVariable(variable) {
			return
		}
		if err := setTyped(cmd, f, value); err != nil {
			failed = Usagef("%s: %w", variable, err)
		}
	})
	if failed != nil {
		return failed
	}
	return trimLists(cmd)
}

func variableOf(flag string) string {
	return EnvPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// ConfigKey is what a flag is called in a file.
func ConfigKey(flag string) string { return strings.ReplaceAll(flag, "-", "_") }

// trimLists has blanks around the entries of lists not count, wherever they come from.
func trimLists(cmd *cobra.Command) error {
	var failed error
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if list, ok := f.Value.(pflag.SliceValue); ok && f.Changed && f.Value.Type() == listType && failed == nil {
			failed = list.Replace(input.List(list.GetSlice()...))
		}
	})
	return failed
}

// ApplyConfigFile sets the flags that neither the command line nor the environment
// set from a YAML file. An unknown key is an error, an empty value the default.
func ApplyConfigFile(cmd *cobra.Command, path string) error {
	if path == "" {
		return nil
	}
	text, err := ReadSmallFile(path, configBytesMax)
	if err != nil {
		return Usagef("config: %w", err)
	}
	doc, err := document.Read(path, text)
	if err != nil {
		return Usagef("config: %w", err)
	}
	keys, err := doc.Keys()
	if err != nil {
		return Usagef("config: %w", err)
	}
	for key, value := range keys {
		f := cmd.Flags().Lookup(strings.ReplaceAll(key, "_", "-"))
		if f == nil || strings.Contains(key, "-") {
			var names []string
			cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, ConfigKey(f.Name)) })
			text := "there is no such option"
			if near := DidYouMean(Nearest(strings.ToLower(ConfigKey(key)), names)); near != "" {
				text += "; " + near
			}
			return Usagef("config: %w", value.Refuse("%s", text))
		}
		if f.Changed || value.Empty() {
			continue
		}
		if err := setFlag(cmd, f, value); err != nil {
			return Usagef("config: %w", err)
		}
	}
	return trimLists(cmd)
}

// setFlag sets a flag to what a file says.
func setFlag(cmd *cobra.Command, f *pflag.Flag, value document.Value) error {
	var text string
	switch list, isList := value.List(); {
	case isList && f.Value.Type() == listType:
		var words []string
		if err := value.Into(&words); err != nil {
			return err
		}
		if len(list) == 0 { // which says that none is meant, whatever the default
			f.Changed = true
			return f.Value.(pflag.SliceValue).Replace(nil) //nolint:errcheck // by its type
		}
		text = strings.Join(input.List(words...), ",")
	default:
		if err := value.Into(&text); err != nil {
			return err
		}
	}
	if text == "" && f.DefValue != "" {
		return nil // "" says none only where that is possible
	}
	if err := setTyped(cmd, f, text); err != nil {
		return value.Refuse("%w", err)
	}
	return nil
}

// setTyped sets a flag to a text that is not of the command line, and the error says
// nothing of that.
func setTyped(cmd *cobra.Command, f *pflag.Flag, text string) error {
	if read := readers[f.Value.Type()]; read != nil {
		plain, err := read(text)
		if err != nil {
			return err
		}
		text = plain
	}
	return cmd.Flags().Set(f.Name, text)
}
