package setup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

const (
	// agentCheckTimeout ends a check that waits for a GPU driver. The options are checked before that.
	agentCheckTimeout = 10 * time.Second
	// exitUsage is the program's exit code for wrong options.
	exitUsage = 2
)

// checkAgent returns an error if the program rejects the options of a running agent. systemd would report
// that agent as started, and restart it for ever. Trouble with the hardware is no reason to keep an old program.
func (d *deployment) checkAgent(ctx context.Context) error {
	if !agentService.is(ctx, "active") {
		return nil
	}
	variables, err := d.variablesOf(ctx, agentService, d.agentOptions())
	if err != nil {
		return err
	}
	var text string
	for _, variable := range variables {
		if value, ok := strings.CutPrefix(variable, optionsVariable+"="); ok {
			text = value
		}
	}
	options, err := splitOptions(text)
	if err != nil {
		return fmt.Errorf("%s: %w", optionsVariable, err)
	}
	user := processUser("/proc/" + agentService.property(ctx, "MainPID"))
	ctx, cancel := context.WithTimeout(ctx, agentCheckTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, d.program, append([]string{"agent", "--dry-run"}, options...)...) //nolint:gosec // the agent's own options
	var stderr strings.Builder
	cmd.Stderr = &stderr
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH")}, variables...)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	cmd.WaitDelay = time.Second // a hanging nvidia-smi may keep the pipe open
	if err := cmd.Run(); cmd.ProcessState.ExitCode() == exitUsage {
		return fmt.Errorf("nothing was stopped, because the agent would not start again with %s (%w):\n%s", d.agentOptions(), err, strings.TrimSpace(stderr.String()))
	}
	return nil
}
