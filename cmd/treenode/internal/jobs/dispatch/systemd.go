package dispatch

import (
	"context"
	"os"
	"os/exec"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/sshkey"
	"github.com/treenode/treenode/internal/sleep"
)

// This file uses the user's service manager, with which processes outlive logins. The manager runs from boot to shutdown only
// if the user lingers.

const (
	// WaiterUnit is the user unit that the packages and "treenode join" install.
	WaiterUnit = "treenode-waiter.service"

	// managerTimeout limits one command of systemd, and the wait for a manager that is starting.
	managerTimeout = 8 * time.Second
	managerPause   = 200 * time.Millisecond
)

// scopeArgs run a command in a scope. Without Delegate, one process that runs out of memory would end all others.
var scopeArgs = []string{"systemd-run", "--user", "--scope", "--quiet", "--collect", "-p", "Delegate=yes", "--"}

// LoginName returns the name of this process's user.
var LoginName = sync.OnceValue(func() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	out, _ := exec.CommandContext(context.Background(), "id", "-un").Output() // without cgo, users from LDAP are not found
	return strings.TrimSpace(string(out))
})

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

func hasSystemd() bool { return exists("/run/systemd/system") }

// Lingers reports whether the user's service manager runs without a login.
func Lingers() bool {
	return hasSystemd() && LoginName() != "" && exists("/var/lib/systemd/linger/"+LoginName())
}

// HasUnit reports whether the machine has WaiterUnit, and the unit would use the same home as this process.
func HasUnit() bool {
	u, err := user.Current()
	sameHome := err != nil || u.HomeDir == os.Getenv("HOME")
	return hasSystemd() && sameHome && (exists("/etc/systemd/user/"+WaiterUnit) || exists("/usr/lib/systemd/user/"+WaiterUnit))
}

// Linger makes the user linger on a machine that has WaiterUnit. It reports whether it has turned lingering on. Without
// polkit it fails silently, and EndsAtLogout then reports whether jobs are at risk.
func Linger(ctx context.Context) (changed bool) {
	return HasUnit() && !Lingers() && runManager(ctx, "loginctl", "--no-ask-password", "enable-linger", strconv.Itoa(os.Getuid())) == nil
}

// StartUnit asks the user's service manager to start WaiterUnit.
func StartUnit(ctx context.Context) error {
	return runManager(ctx, "systemctl", "--user", "start", WaiterUnit)
}

// managerEnv returns env with the variable by which commands find the manager. Cron does not set it.
func managerEnv(env []string) []string {
	return append(Portable(env), "XDG_RUNTIME_DIR=/run/user/"+strconv.Itoa(os.Getuid()))
}

func runManager(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, managerTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // constant commands
	cmd.Env = managerEnv(sshkey.WithoutLoaderVariables(os.Environ()))
	return cmd.Run()
}

// HasScopes reports whether a command can run in a scope that outlives logins. It waits for a manager that is starting.
func HasScopes(ctx context.Context) bool {
	if !Lingers() {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, managerTimeout)
	defer cancel()
	for {
		wasUp := exists("/run/user/" + strconv.Itoa(os.Getuid()) + "/systemd/private")
		if runManager(ctx, append(slices.Clone(scopeArgs), "true")...) == nil {
			return true
		}
		if wasUp || !sleep.For(ctx, managerPause) {
			return false
		}
	}
}

// Detach makes a command that has not started independent of this process and, if possible, of the user's logins.
// Its Env must be set.
func Detach(ctx context.Context, cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if path, err := exec.LookPath(scopeArgs[0]); err == nil && HasScopes(ctx) {
		// systemd-run executes the command in its own process, with the same descriptors. A job gets its variables from its order.
		cmd.Args = slices.Concat(scopeArgs, []string{cmd.Path}, cmd.Args[1:])
		cmd.Path, cmd.Env = path, append(sshkey.WithoutLoaderVariables(cmd.Env), managerEnv(nil)...)
	}
}

// EndsAtLogout reports whether a process that this one detaches would end with the user's logins.
func EndsAtLogout(ctx context.Context) bool {
	cgroup, _ := os.ReadFile("/proc/self/cgroup") // the result is only a warning
	if strings.Contains(string(cgroup), "/user@") {
		return hasSystemd() && !Lingers()
	}
	return killsProcesses(os.DirFS("/"), LoginName()) && !HasScopes(ctx)
}
