package container

import (
	"cmp"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// defaultHost is where docker looks for its daemon.
const defaultHost = "unix:///var/run/docker.sock"

// Job runs the command of a job that has a claim of its own, and stops the job's containers.
type Job struct {
	// Show receives a "docker run" as it is started, without the values that may hold secrets.
	Show func(args []string)
	// Report receives messages for the user.
	Report func(text string)
	// IsShuttingDown reports whether the machine is shutting down.
	IsShuttingDown func() bool
	// HoldsLicence is set if the claim, or that of an outer job, has a class for which IsLicence is true. Not even a script that
	// succeeds may then leave a container behind. Other jobs skip the search after a success.
	HoldsLicence bool
}

// runFunc behaves like process.Supervisor.Run.
type runFunc func(process.Command, process.Control) (process.Result, error)

// Run calls run, and returns once the job's containers have ended too.
func (j Job) Run(c process.Command, control process.Control, run runFunc) (process.Result, error) {
	command, err := Parse(c.Args)
	if command != nil && hasGPUs(c.Env) {
		err = command.UseJobGPUs()
	}
	if err != nil {
		return process.Result{}, startError(c, err)
	}
	var kill deadline
	done := make(chan struct{})
	defer close(done)
	control.Stops = observe(control.Stops, &kill, done)
	if command == nil {
		result, err := j.runScript(c, control, run, &kill)
		if j.HoldsLicence { // the containers of nested jobs may use it
			process.AwaitWatchdogs(sync.OnceFunc(func() { j.Report("waiting for any containers of a nested job to end") }))
		}
		return result, err
	}

	containers, found := j.groupOf(command.docker, c.Env)
	if !found {
		return run(c, control) // run reports that docker is missing, as for any other program
	}
	if err := containers.ping(); err != nil {
		return process.Result{}, startError(c, err)
	}
	dismiss, err := containers.watch(control)
	if err != nil {
		return process.Result{}, startError(c, err)
	}
	defer dismiss()
	// Podman 4 ignores --gpus, and Podman 5 cannot read a selection of devices there.
	command.usesCDI = command.usesCDI || (command.usesJobGPUs && containers.isPodman())
	c.Args = command.argsFor(c.Env)
	j.Show(command.redacted().argsFor(c.Env))
	result, err := run(c, control)
	if err == nil {
		j.noteShutdown(&result)
		kill.shorten(c.Grace)
		containers.stop(&kill)
	}
	return result, err
}

// runScript runs any command other than "docker run", and then ends the containers that have the job's label or project. Most jobs
// have none, so a failed search is repeated only for a job with a licence, and only if Docker responded at the job's start.
func (j Job) runScript(c process.Command, control process.Control, run runFunc, kill *deadline) (process.Result, error) {
	var containers *group
	if j.HoldsLicence {
		containers = j.scriptGroup(c.Env, "docker")
	}
	isWatched := containers != nil && containers.ping() == nil
	if isWatched {
		dismiss, err := containers.watch(control)
		if err != nil {
			return process.Result{}, startError(c, err)
		}
		defer dismiss()
	}
	result, err := run(c, control)
	if process.Getenv(c.Env, process.PartVariable) != "" { // a script may run a container; only jobs with --requeue query systemd
		j.noteShutdown(&result)
	}
	if err != nil {
		return result, err
	}
	if failed := result.Code != 0 || result.Terminated || result.LeftAfter > 0; failed && !j.HoldsLicence {
		if host := localDaemon(c.Env); host != "" {
			containers = j.scriptGroup(c.Env, "docker", "--host", host)
		}
	}
	if containers == nil {
		return result, nil
	}
	kill.shorten(c.Grace)
	// Any other error is ignored, because the user may have no access to Docker.
	switch found, err := containers.states(); {
	case len(found) > 0 || (err != nil && isWatched):
		containers.stopAndCleanUp(kill)
	case err == nil:
		containers.removeNetworks()
	}
	return result, nil
}

func startError(c process.Command, err error) error {
	return &process.StartError{Code: process.CodeFailed, Name: c.Args[0], Err: err}
}

// noteShutdown marks a command as terminated if it has exited during a shutdown. Docker's daemon may stop a container
// before the supervisor gets SIGTERM, and the job would otherwise count as having ended by itself.
func (j Job) noteShutdown(result *process.Result) {
	if result.Cause == process.Exited && !result.Terminated {
		result.Terminated = j.IsShuttingDown()
	}
}

// groupOf returns the job's containers, given docker with its global options. It reports whether that program exists.
func (j Job) groupOf(args, env []string) (*group, bool) {
	path, found := process.LookPath(args[0], env)
	d := docker{args: append([]string{path}, args[1:]...), env: env}
	return &group{docker: d, labels: []string{labelOf(env)}, report: j.Report}, found
}

// scriptGroup returns the containers with the job's label or in its project of Compose, or nil if docker is missing.
func (j Job) scriptGroup(env []string, args ...string) *group {
	containers, found := j.groupOf(args, env)
	if !found {
		return nil
	}
	containers.project = projectLabel + "=" + projectPrefix + process.Getenv(env, process.ConsumerVariable)
	containers.labels = append(containers.labels, containers.project)
	return containers
}

// localDaemon returns the address of the job's daemon if that is local and the user may use it, and otherwise "".
func localDaemon(env []string) string {
	host := cmp.Or(process.Getenv(env, "DOCKER_HOST"), defaultHost)
	if socket, isLocal := strings.CutPrefix(host, "unix://"); !isLocal || unix.Access(socket, unix.W_OK) != nil {
		return ""
	}
	return host
}

// observe passes stops on until done is closed, and applies their grace periods to a deadline. The returned channel is buffered
// like stops, because nobody reads it once the job's processes have ended.
func observe(stops <-chan process.Stop, kill *deadline, done <-chan struct{}) <-chan process.Stop {
	passed := make(chan process.Stop, cap(stops))
	go func() {
		for {
			select {
			case stop := <-stops:
				kill.shorten(stop.Grace)
				passed <- stop
			case <-done:
				return
			}
		}
	}()
	return passed
}
