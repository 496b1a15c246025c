package process

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// This file recognizes a job's helpers: the processes whose SIGTERM would keep another process from saving its work. The
// package's comment has the rule.

// commandLineTimeout limits the reading of command lines, which blocks while a process hangs in a GPU driver.
const commandLineTimeout = time.Second

var (
	shells = []string{"sh", "bash", "dash", "ash", "zsh", "ksh", "ksh93", "mksh", "csh", "tcsh", "fish", "busybox"}
	// launchers are the names and the Python modules of the programs that, at SIGTERM, signal or kill their descendants, or
	// stop reading their output.
	launchers = []string{
		"timeout", "torchrun", "pt_elastic", "torch.distributed.run", "torch.distributed.launch", "accelerate",
		"uv", "conda", "deepspeed", "deepspeed.launcher.launch",
	}
)

const (
	loaderWorkerName = "pt_data_worker"
	// sharedMemoryName is the shortened name of the process through which workers pass tensors under the strategy "file_system".
	sharedMemoryName = "torch_shm_manag"
	forkServerModule = "multiprocessing.forkserver"
	// metricsServiceName is the child without which wandb.log raises an exception.
	metricsServiceName = "wandb-core"
)

// dependents maps the PID of each helper to the processes that need it.
type dependents map[int][]process

// findHelpers returns the helpers among a job's processes. Parents must come first.
func findHelpers(all []process) dependents {
	live := slices.DeleteFunc(slices.Clone(all), func(p process) bool { return p.exited })
	byPID := map[int]process{}
	for _, p := range live {
		byPID[p.pid] = p
	}
	programs := pythonPrograms(live)
	d := dependents{}
	d.addLoaders(live, byPID, programs)
	d.addFilters(live)
	for _, p := range live {
		if training := byPID[p.parent]; p.name == metricsServiceName && training.catches(syscall.SIGTERM) {
			d[p.pid] = append(d[p.pid], training)
		}
		d.addLauncher(p, byPID, programs)
	}
	return d
}

// addLauncher adds the launcher of a process, if it has one. Shells may be between the two, as with "conda run".
func (d dependents) addLauncher(p process, byPID map[int]process, programs map[int]string) {
	for parent := byPID[p.parent]; parent.pid != 0; parent = byPID[parent.parent] {
		isLauncher := slices.Contains(launchers, parent.name) || slices.Contains(launchers, programs[parent.pid])
		// In "torchrun > >(tee log)", tee is a child too. The two must not wait for each other.
		if isLauncher && !slices.ContainsFunc(d[p.pid], parent.sameAs) {
			d[parent.pid] = append(d[parent.pid], p)
		}
		if !parent.isShell() {
			return
		}
	}
}

// addLoaders adds the processes of each DataLoader whose training catches SIGTERM.
func (d dependents) addLoaders(live []process, byPID map[int]process, programs map[int]string) {
	var trainings []process
	trainingOf := map[int]process{} // for the workers and their descendants
	for _, p := range live {
		if training, ok := trainingOf[p.parent]; ok {
			trainingOf[p.pid] = training
			continue
		}
		training := byPID[p.parent]
		// The children of a fork server have its command line, and one of them may be the training.
		hasServer := programs[training.pid] == forkServerModule && programs[training.parent] != forkServerModule
		if hasServer {
			training = byPID[training.parent]
		}
		if !training.catches(syscall.SIGTERM) || !p.isLoaderWorkerOf(training, live) {
			continue
		}
		trainingOf[p.pid] = training
		trainings = append(trainings, training)
		if hasServer {
			d[p.parent] = []process{training}
		}
	}
	for _, p := range live {
		if training, ok := trainingOf[p.pid]; ok {
			d[p.pid] = []process{training}
		} else if p.name == sharedMemoryName { // it may have outlived the worker that started it
			d[p.pid] = slices.Clone(trainings)
		}
	}
}

// isLoaderWorkerOf recognizes a worker of PyTorch's DataLoader. Older releases give it no name, but a set of handlers.
func (p process) isLoaderWorkerOf(training process, live []process) bool {
	if p.name == loaderWorkerName {
		return true
	}
	catchesFaults := p.catches(syscall.SIGBUS) && p.catches(syscall.SIGFPE) && p.catches(syscall.SIGSEGV)
	if !catchesFaults || p.readLink("exe") != training.readLink("exe") {
		return false
	}
	if !p.catches(syscall.SIGILL) && !p.catches(syscall.SIGABRT) {
		return true
	}
	// A crash reporter, such as faulthandler, gives those handlers to ranks too. But a DataLoader makes its training catch
	// SIGCHLD, and a rank that such a training has forked has workers of its own.
	hasWorkers := slices.ContainsFunc(live, func(child process) bool { return child.parent == p.pid && child.isFork })
	return isPython([]byte(p.readLink("exe"))) && p.isFork && training.catches(syscall.SIGCHLD) && !hasWorkers
}

// addFilters adds the processes without a handler through which the output of a process with a handler passes.
func (d dependents) addFilters(live []process) {
	readers := map[string][]process{} // by standard input
	for _, p := range live {
		if input := p.readLink("fd/0"); input != "" && !p.catches(syscall.SIGTERM) {
			readers[input] = append(readers[input], p)
		}
	}
	for _, source := range live {
		if !source.catches(syscall.SIGTERM) {
			continue
		}
		writers := []process{source}
		for i := 0; i < len(writers); i++ {
			for _, filter := range writers[i].pipesInto(readers) {
				// The "wait" in a trap also waits for the tee of "exec > >(tee log)".
				isAwaited := filter.parent == writers[i].pid && writers[i].isShell()
				if !isAwaited && !slices.ContainsFunc(writers, filter.sameAs) {
					d[filter.pid] = append(d[filter.pid], source)
					writers = append(writers, filter)
				}
			}
		}
	}
}

// pipesInto returns the readers that get the process's standard output or standard error through a pipe.
func (p process) pipesInto(readers map[string][]process) (found []process) {
	for _, output := range []string{"fd/1", "fd/2"} {
		candidates := readers[p.readLink(output)]
		if len(candidates) == 0 {
			continue // the output may be a log, whose Stat blocks while its file server is down
		}
		if info, err := os.Stat(p.procPath(output)); err == nil && info.Mode()&os.ModeNamedPipe != 0 {
			found = append(found, candidates...)
		}
	}
	return found
}

func (p process) isShell() bool {
	path := bytes.TrimSuffix([]byte(p.readLink("exe")), []byte(" (deleted)"))
	return slices.Contains(shells, baseName(path))
}

// pythonPrograms returns the result of pythonProgram for each process, by PID. It returns nil after commandLineTimeout.
func pythonPrograms(live []process) map[int]string {
	result := make(chan map[int]string, 1)
	go func() {
		programs := map[int]string{}
		for _, p := range live {
			line, _ := os.ReadFile(p.procPath("cmdline")) // the process may have exited
			programs[p.pid] = pythonProgram(line)
		}
		result <- programs
	}()
	select {
	case programs := <-result:
		return programs
	case <-time.After(commandLineTimeout):
		return nil
	}
}

// pythonProgram returns the name of the module or script in a command line of Python, or "" for another program.
func pythonProgram(line []byte) string {
	args := bytes.Split(line, []byte{0})
	if !isPython(args[0]) {
		return ""
	}
	for i := 1; i < len(args); i++ {
		switch arg := args[i]; {
		case string(arg) == "-W", string(arg) == "-X":
			i++ // skip the option's value
		case bytes.Contains(arg, []byte("from "+forkServerModule+" import")):
			return forkServerModule
		case !bytes.HasPrefix(arg, []byte("-")):
			return baseName(arg)
		}
	}
	return ""
}

func isPython(path []byte) bool { return bytes.HasPrefix([]byte(baseName(path)), []byte("python")) }

func baseName(path []byte) string { return string(path[bytes.LastIndexByte(path, '/')+1:]) }

func (p process) procPath(name string) string { return "/proc/" + strconv.Itoa(p.pid) + "/" + name }

// readLink returns the target of a link in the process's directory, or "" if the process is gone or is another user's.
func (p process) readLink(name string) string {
	target, _ := os.Readlink(p.procPath(name))
	return target
}
