package cli

import (
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// Every flag of a given type accepts the same notations, in every command.
func TestFlagValueFormats(t *testing.T) {
	samples := map[string]map[string]string{ // type, input, expected value; "" means rejected
		"int":      {"010": "10", "1,024": "1024", "+7": "7", "0x10": "16", "1e2": "100", "1.000": "", "1,5": "", "0,500": "", "many": ""},
		"uint64":   {"0017": "17", "2_000": "2000", "-1": ""},
		"float64":  {"0.50": "0.5", "1,5": "", "nan": "", "inf": "", "1,000": ""},
		"duration": {"7d": "168h0m0s", "1d12h": "36h0m0s", "90 min": "1h30m0s", "2w": "336h0m0s", "1.5h": "1h30m0s", "90": "", "5M": ""},
		"bool":     {"yes": "true", "On": "true", "no": "false", "0": "false", "maybe": ""},
	}
	samples["int64"] = samples["int"]
	seen := map[string]int{}
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		for _, f := range allFlags(cmd) {
			for text, want := range samples[f.Value.Type()] {
				seen[f.Value.Type()]++
				err := f.Value.Set(text)
				if want == "" && err == nil || want != "" && (err != nil || f.Value.String() != want) {
					t.Errorf("%s --%s %s: %s, %v; want %q", cmd.CommandPath(), f.Name, text, f.Value, err, want)
				}
			}
		}
		for _, below := range cmd.Commands() {
			walk(below)
		}
	}
	walk(newRoot())
	if len(seen) != len(samples) {
		t.Errorf("only %v were seen", seen)
	}
}

func allFlags(cmd *cobra.Command) []*pflag.Flag {
	var all []*pflag.Flag
	add := func(f *pflag.Flag) { all = append(all, f) }
	cmd.Flags().VisitAll(add)
	cmd.PersistentFlags().VisitAll(add)
	return all
}
