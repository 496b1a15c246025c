package setup

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/treenode/treenode/internal/lazyregexp"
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
	var options string
	for _, variable := range variables {
		if value, ok := strings.CutPrefix(variable, "AGENT_OPTIONS="); ok {
			options = value
		}
	}
	user := processUser("/proc/" + agentService.property(ctx, "MainPID"))
	ctx, cancel := context.WithTimeout(ctx, agentCheckTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, d.program, append([]string{"agent", "--dry-run"}, splitWords(options)...)...) //nolint:gosec // the agent's own options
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

// wordPart matches white space, or a quoted, escaped or plain part of a word.
var wordPart = lazyregexp.New(`(\s+)|"([^"]*)"|'([^']*)'|\\(.)|(.)`)

// splitWords splits the value of a variable as systemd does in a command line.
func splitWords(text string) (words []string) {
	inWord := false
	for _, m := range wordPart.FindAllSubmatch([]byte(text), -1) {
		if len(m[1]) > 0 {
			inWord = false
			continue
		}
		if !inWord {
			words = append(words, "")
			inWord = true
		}
		words[len(words)-1] += string(m[2]) + string(m[3]) + string(m[4]) + string(m[5])
	}
	return words
}
