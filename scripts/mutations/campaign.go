package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// campaign runs scripts/faults.
type campaign struct {
	options
	root string
	dir  string // for the built binaries
	// harness is the scripts/faults binary and unmutated is treenode without a mutation. Both are built
	// on first use.
	harness, unmutated string
	timeouts           timeouts
}

// Exit codes of the campaign.
const (
	campaignFailed    = 1
	campaignUndecided = 3
)

// failpoints is the build tag of all binaries. Failpoint faults need it, and it does not affect the
// others.
const failpoints = "failpoints"

// harnessStopTimeout is how long an interrupted campaign may take to stop its nodes.
const harnessStopTimeout = 15 * time.Second

// outcome is the result of one campaign run.
type outcome struct {
	// If neither passed nor failed is set, the run was inconclusive and text is the reason. If it
	// failed, text is the finding.
	passed, failed bool
	text           string
}

// build builds what all mutations share, once.
func (c *campaign) build(ctx context.Context) error {
	if c.harness != "" {
		return nil
	}
	harness, unmutated := filepath.Join(c.dir, "faults"), filepath.Join(c.dir, "plain")
	if _, err := goCommand(ctx, filepath.Join(c.root, "scripts", "faults"), "build", "-o", harness, "."); err != nil {
		return err
	}
	if _, err := goCommand(ctx, c.root, "build", "-tags", failpoints, "-o", unmutated, "./cmd/treenode"); err != nil {
		return err
	}
	c.harness, c.unmutated = harness, unmutated
	return nil
}

// catch runs the campaign on the mutated binary, one fault at a time, until a run fails that passes
// without the mutation.
func (c *campaign) catch(ctx context.Context, m mutation, overlay string) (how string, seed uint64, tried []string, err error) {
	if err := c.build(ctx); err != nil {
		return "", 0, nil, err
	}
	binary := filepath.Join(c.dir, "mutated")
	if _, err := goCommand(ctx, c.root, "build", "-tags", failpoints, "-overlay", overlay, "-o", binary, "./cmd/treenode"); err != nil {
		return "", 0, nil, fmt.Errorf("the mutated program does not compile: %w", err)
	}
	for _, fault := range m.faults {
		for i := range uint64(c.runs) { //nolint:gosec // not negative
			seed := c.seed + i
			with, err := c.run(ctx, binary, fault, seed)
			if err != nil {
				return "", 0, tried, err
			}
			what := fmt.Sprintf("campaign, %s, seed %d: ", fault, seed)
			switch {
			case with.passed:
				tried = append(tried, what+"found nothing")
				continue
			case !with.failed:
				tried = append(tried, what+"inconclusive: "+with.text)
				continue
			}
			without, err := c.run(ctx, c.unmutated, fault, seed)
			if err != nil {
				return "", 0, tried, err
			}
			if without.passed {
				return fault + ": " + with.text, seed, tried, nil
			}
			tried = append(tried, fmt.Sprintf("%sdoes not count (%s), because it fails without the mutation too: %s", what, with.text, without.text))
		}
	}
	return "", 0, tried, nil
}

// run makes one run of the campaign.
func (c *campaign) run(ctx context.Context, program, fault string, seed uint64) (outcome, error) {
	out, err := os.MkdirTemp(c.dir, "campaign-*")
	if err != nil {
		return outcome{}, err
	}
	defer os.RemoveAll(out) //nolint:errcheck // in the temporary directory
	//nolint:gosec // built above
	h := exec.CommandContext(ctx, c.harness, "-treenode", program, "-treenode-failpoints", program, "-runs", "1", "-seed", strconv.FormatUint(seed, 10),
		"-nodes", strconv.Itoa(c.nodes), "-faults", fault, "-duration", c.duration.String(), "-out", out, "-o", "json")
	h.Dir = filepath.Join(c.root, "scripts", "faults")
	// Use SIGTERM, so that it can stop its nodes.
	h.Cancel, h.WaitDelay = func() error { return h.Process.Signal(syscall.SIGTERM) }, harnessStopTimeout
	var stderr strings.Builder
	h.Stderr = &stderr
	report, err := h.Output()
	if ctx.Err() != nil {
		return outcome{}, ctx.Err()
	}
	var ended *exec.ExitError
	if err != nil && !errors.As(err, &ended) {
		return outcome{}, err
	}
	switch h.ProcessState.ExitCode() {
	case 0:
		return outcome{passed: true}, nil
	case campaignFailed:
		// The first JSON object is the run; the statistics follow.
		var r struct {
			Findings []struct{ Rule, Text string } `json:"findings"`
		}
		if err := json.NewDecoder(bytes.NewReader(report)).Decode(&r); err != nil || len(r.Findings) == 0 {
			return outcome{}, fmt.Errorf("the campaign's report can't be read: %w", errors.Join(err, errNoFinding))
		}
		text, _, _ := strings.Cut(r.Findings[0].Text, "\n")
		return outcome{failed: true, text: r.Findings[0].Rule + ": " + strings.TrimSuffix(text, ":")}, nil
	case campaignUndecided:
		return outcome{text: "the run was invalid or undecided"}, nil
	}
	return outcome{text: lastLine(stderr.String())}, nil
}

var errNoFinding = errors.New("it has no finding")

// lastLine returns the last line, ignoring the indented hints on repeating the run.
func lastLine(text string) string {
	last := ""
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, " ") {
			last = strings.TrimSpace(line)
		}
	}
	return last
}
