package main

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// The kinds of check that can catch a mutation.
const (
	byCampaign = "campaign"
	byTest     = "test"
	byNothing  = "nothing"
)

// result is the outcome of one mutation.
type result struct {
	Mutation string `json:"mutation"`
	CaughtBy string `json:"caught_by"`
	// How names the fault or the test, and what it noticed.
	How string `json:"how,omitempty"`
	// Seed is the seed of the campaign run that caught the mutation.
	Seed    uint64  `json:"seed,omitempty"`
	Seconds float64 `json:"seconds"`
	// Tried lists the checks that did not catch it.
	Tried []string `json:"tried,omitempty"`
	// Known, if set, is why no check was expected to catch the mutation.
	Known string `json:"known_miss,omitempty"`
}

// unexpectedMiss reports whether a mutation that should have been caught was not.
func (r *result) unexpectedMiss() bool { return r.CaughtBy == byNothing && r.Known == "" }

// summary describes the result in one line.
func (r *result) summary() string {
	switch {
	case r.unexpectedMiss():
		return fmt.Sprintf("NOT CAUGHT in %.0f s: %s", r.Seconds, strings.Join(r.Tried, "; "))
	case r.CaughtBy == byNothing:
		return "known miss: " + r.Known
	}
	return fmt.Sprintf("caught in %.0f s by %s %s", r.Seconds, r.CaughtBy, r.How)
}

func writeJSON(out io.Writer, all []result) error {
	e := json.NewEncoder(out)
	e.SetEscapeHTML(false) // the output is not HTML
	e.SetIndent("", "  ")
	return e.Encode(all)
}

const maxHowLen = 110

func writeText(out io.Writer, all []result) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "MUTATION\tCAUGHT BY\tSEED\tSECONDS\tHOW")
	for _, r := range all {
		seed := "-"
		if r.CaughtBy == byCampaign {
			seed = fmt.Sprint(r.Seed)
		}
		how := []rune(r.How)
		if len(how) > maxHowLen {
			how = append(how[:maxHowLen], '…')
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%.0f\t%s\n", r.Mutation, r.CaughtBy, seed, r.Seconds, string(how))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	count := func(by string) (n int) {
		for _, r := range all {
			if r.CaughtBy == by {
				n++
			}
		}
		return n
	}
	fmt.Fprintf(out, "\n%d mutations: %d caught by the campaign, %d by a test, %d by nothing\n",
		len(all), count(byCampaign), count(byTest), count(byNothing))
	for _, r := range all {
		for _, t := range r.Tried {
			fmt.Fprintf(out, "  %s: %s\n", r.Mutation, t)
		}
		switch {
		case r.unexpectedMiss():
			fmt.Fprintf(out, "  NOT CAUGHT: %s\n", r.Mutation)
		case r.CaughtBy == byNothing:
			fmt.Fprintf(out, "  known miss: %s: %s\n", r.Mutation, r.Known)
		}
	}
	return nil
}

func writeList(out io.Writer, chosen []mutation) {
	for _, m := range chosen {
		fmt.Fprintf(out, "%s\n  bug:      %s\n", m.name, m.bug)
		if len(m.faults) > 0 {
			fmt.Fprintf(out, "  campaign: %s\n", strings.Join(m.faults, ", "))
		} else {
			fmt.Fprintf(out, "  campaign: cannot detect it: %s\n", m.whyNoFaults)
		}
		if m.test.name != "" {
			fmt.Fprintf(out, "  test:     %s\n", m.test)
		}
		if m.whyMissed != "" {
			fmt.Fprintf(out, "  known miss: %s\n", m.whyMissed)
		}
		var files []string
		for _, e := range m.edits {
			files = append(files, e.file)
		}
		fmt.Fprintf(out, "  changes:  %s\n", strings.Join(slices.Compact(files), ", "))
	}
}
