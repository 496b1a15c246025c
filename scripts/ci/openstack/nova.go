package main

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"

	"github.com/treenode/treenode/scripts/stage"
)

//go:embed nova_report.py
var novaReport string

// novaMissing is the exit code of nova_report.py where Nova is not installed.
const novaMissing = 3

// runNova runs nova_report.py and kills the leader halfway through.
func runNova(ctx context.Context, c commands, nodes *stage.Cluster) (string, error) {
	victim, survivor, err := pickVictim(ctx, nodes)
	if err != nil {
		return "", err
	}
	cmd := exec.CommandContext(ctx, c.python, "-c", novaReport, nodes.Endpoint(survivor)+"/placement") //nolint:gosec // the client under test
	var errs bytes.Buffer
	cmd.Stderr = &errs
	input, err := cmd.StdinPipe()
	if err != nil {
		return "", err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return "", err
	}
	if err := cmd.Start(); err != nil {
		return "", fmt.Errorf("%w: %w", stage.ErrMissing, err)
	}
	line, readErr := bufio.NewReader(output).ReadString('\n')
	killed := make(chan error, 1)
	if line == "half way\n" {
		go func() { killed <- nodes.Kill(victim) }() // concurrently with the next request
		_, readErr = io.WriteString(input, "go on\n")
	}
	err = cmd.Wait()
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit) && exit.ExitCode() == novaMissing:
		return "", fmt.Errorf("%w: %s", stage.ErrMissing, strings.TrimSpace(errs.String()))
	case err != nil:
		return "", fmt.Errorf("%w\n%s", err, errs.String())
	case readErr != nil || line != "half way\n":
		return "", fmt.Errorf("its output ended after %q: %w", line, readErr)
	}
	if err := <-killed; err != nil {
		return "", err
	}
	if err := errors.Join(nodes.Start(victim), nodes.WaitHealthy(ctx, stage.WaitTimeout)); err != nil {
		return "", err
	}
	return "the report client's calls", nil
}
