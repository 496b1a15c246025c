package search

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/quantity"
)

// Add adds the flags to a command.
func (q *ClaimFlags) Add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.Var((*findFlag)(&q.Find), "find", "claim CLASS=AMOUNT[,CLASS=AMOUNT]... wherever it is free, instead of PROVIDER:…")
	f.IntVar(&q.Count, "count", 1, "with --find: number of new consumers, each with its own claim; all or none")
	f.StringVar(&q.Spread, "spread", "", "with --find: spread evenly over providers with this trait, such as rack for CUSTOM_RACK")
	f.StringVar(&q.Together, "together", "", "with --find: all below one provider with this trait")
	f.StringVar(&q.Prefer, "prefer", "", "with --find: pack prefers the fullest machine that fits, spread the emptiest")
	cmdutil.CompleteFlag(cmd, "prefer", "pack", "spread")
	searchFlags := pflag.NewFlagSet("", pflag.ContinueOnError)
	q.Flags.Add(searchFlags)
	searchFlags.VisitAll(func(flag *pflag.Flag) {
		if !slices.Contains(gpuFlagNames, flag.Name) {
			flag.Usage = "with --find: " + flag.Usage
		}
	})
	f.AddFlagSet(searchFlags)
}

// findFlag collects the amounts of a repeated --find. A later amount replaces an earlier one of its class.
type findFlag string

func (f *findFlag) String() string { return string(*f) }
func (*findFlag) Type() string     { return "string" }

func (f *findFlag) Set(text string) error {
	later := splitAmounts(text)
	earlier := slices.DeleteFunc(splitAmounts(string(*f)), func(old string) bool { return amountOfClass(later, classOf(old)) != "" })
	*f = findFlag(strings.Join(slices.Concat(earlier, later), ","))
	return nil
}

// Warnings implements cmdutil.Accumulator.
func (f *findFlag) Warnings(given []string) []string {
	var warnings []string
	final := splitAmounts(string(*f))
	for _, amount := range splitAmounts(strings.Join(given, ",")) {
		amount = strings.TrimSpace(amount)
		isKept := slices.ContainsFunc(final, func(kept string) bool { return strings.EqualFold(strings.TrimSpace(kept), amount) })
		if amount != "" && !isKept {
			warnings = append(warnings, fmt.Sprintf("%s replaces %s; amounts of one class are not added up", amountOfClass(final, classOf(amount)), amount))
		}
	}
	return warnings
}

func splitAmounts(text string) []string {
	if text == "" {
		return nil
	}
	return quantity.Split(text)
}

func classOf(amount string) string {
	end := strings.IndexAny(amount+"=", "=:")
	return strings.ToUpper(strings.TrimSpace(amount[:end]))
}

// amountOfClass returns the first of amounts that has a class, or "".
func amountOfClass(amounts []string, class string) string {
	for _, amount := range amounts {
		if classOf(amount) == class {
			return amount
		}
	}
	return ""
}

// Given reports whether the flags ask for a search instead of explicit providers. It rejects
// invalid combinations.
func (q *ClaimFlags) Given(cmd *cobra.Command, args []string) (bool, error) {
	f := cmd.Flags()
	if f.Changed("find") || f.Changed("group") || q.AsksForGPUs() {
		if len(args) > 0 {
			given := "--find or --gpus"
			if f.Changed("group") {
				given = "--group"
			}
			return true, cmdutil.Usagef("%q names a provider, and cannot be combined with %s", args[0], given)
		}
		return true, nil
	}
	all := new(cobra.Command)
	new(ClaimFlags).Add(all)
	var usageErr error
	all.Flags().VisitAll(func(flag *pflag.Flag) {
		if usageErr == nil && f.Changed(flag.Name) {
			usageErr = cmdutil.Usagef("--%s: requires --find", flag.Name)
		}
	})
	if usageErr == nil && len(args) == 0 {
		usageErr = cmdutil.Usagef("nothing to claim: give PROVIDER:CLASS=AMOUNT, or --find CLASS=AMOUNT to search")
	}
	return false, usageErr
}

// ClaimFlags are the flags of a claim whose providers the server chooses.
type ClaimFlags struct {
	Flags
	Find, Prefer, Spread, Together string
	Count                          int
}
