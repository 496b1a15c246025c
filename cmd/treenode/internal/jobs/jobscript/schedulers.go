package jobscript

import (
	"os/exec"
	"slices"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// This file has what is known of Slurm, PBS, LSF and Grid Engine: their variables, directives and commands.

// IndexVariable is the index of a task in one of Slurm's arrays.
const IndexVariable = "SLURM_ARRAY_TASK_ID"

// indexVariables are the names that the schedulers have for the index of a task in an array.
var indexVariables = []string{IndexVariable, "PBS_ARRAYID", "PBS_ARRAY_INDEX", "LSB_JOBINDEX", "SGE_TASK_ID"}

// directoryVariables name the directory of the submission.
const directoryVariables = "SLURM_SUBMIT_DIR PBS_O_WORKDIR LS_SUBCWD SGE_O_WORKDIR"

// schedulerCommands only ask a scheduler about a job, or change its record.
const schedulerCommands = "bjobs checkjob qstat sacct scontrol seff squeue sstat"

// launchers start a program through a scheduler.
var launchers = []string{"srun", "aprun", "blaunch", "jsrun", "pbsdsh"}

var (
	// schedulerVariable matches the variables that a scheduler sets for a job. Scripts use the prefixes PBS, LSB and SGE for
	// their own variables too, so those names are listed.
	schedulerVariable = lazyregexp.New(`^(SLURMD?_[A-Z0-9_]+` +
		`|PBS_(O_[A-Z]+|ARRAY_?ID|ARRAY_INDEX|ENVIRONMENT|GPUFILE|JOB(DIR|FS|ID|NAME)|NODE(FILE|NUM)|NP|NCPUS|NGPUS|NUM_(NODES|PPN)|QUEUE|TASKNUM|VNODENUM|WALLTIME)` +
		`|LS_SUBCWD|LSB_(JOB[A-Z_]+|DJOB_[A-Z]+|HOSTS|MCPU_HOSTS|MAX_NUM_PROCESSORS|QUEUE|OUTDIR|EXECCWD)` +
		`|SGE_(O_[A-Z]+|TASK_[A-Z]+|CWD_PATH|STD(OUT|ERR)_PATH)|NSLOTS|PE_HOSTFILE)$`)
	// optionsVariable matches a script's own variable for further options, which may well be empty.
	optionsVariable = lazyregexp.New(`_(ARGS|FLAGS|OPTIONS|OPTS|PARAMS)$`)
	// schedulerWord matches a name or a word that suggests a test for a scheduler.
	schedulerWord = lazyregexp.New(`(?i)slurm|\b(pbs|lsf|sge)(\b|_)|\b(sbatch|srun|squeue|scontrol|sinfo|qsub|qstat|bsub|bjobs|aprun|blaunch|jsrun|pbsdsh)\b`)
	// directive matches the start of a line with options for a scheduler.
	directive = lazyregexp.New(`(?m)^[ \t]*(#SBATCH\b|#PBS[ \t]+-|#BSUB[ \t]+-|#\$[ \t]+-)`)
)

// ambiguousVariables has, by directive, the variables that count as a scheduler's only in a script with such lines.
var ambiguousVariables = map[string][]string{
	"#SBATCH": {"TMPDIR"},
	"#PBS":    {"TMPDIR", "NCPUS"},
	"#$":      {"TMPDIR", "JOB_ID", "JOB_NAME", "NHOSTS"},
}

// noteDirectives warns of a script's options for a scheduler.
func (c *checker) noteDirectives(text []byte) {
	for _, match := range directive.Compiled().FindAll(text, -1) {
		prefix := strings.Fields(string(match))[0]
		c.warn(prefix, "the script's %s lines have no effect; give flags such as --gpus, --for and --each to \"treenode submit\"", prefix)
		for _, name := range ambiguousVariables[prefix] {
			c.ambiguous[name] = true
		}
	}
}

// isUnset reports whether a variable is one that a scheduler would set, and that the job lacks.
func (c *checker) isUnset(name string) bool {
	if _, inherited := c.lookupEnv(name); inherited || c.assigned[name] {
		return false
	}
	return (c.ambiguous[name] && !c.hasUnknownCode) || (mayNameScheduler(name) && schedulerVariable.MatchString(name) && !optionsVariable.MatchString(name))
}

// mayNameScheduler saves most scripts the compilation of the patterns for a scheduler's variables.
func mayNameScheduler(text string) bool {
	return slices.ContainsFunc([]string{"SLURM", "PBS_", "LS_", "LSB_", "SGE_", "NSLOTS", "PE_"}, func(part string) bool { return strings.Contains(text, part) })
}

// equivalent returns the advice for a variable of a scheduler.
func (c *checker) equivalent(name string) string {
	_, suffix, _ := strings.Cut(name, "_")
	is := func(names ...string) bool { return slices.Contains(names, name) || slices.Contains(names, suffix) }
	switch isIndex := slices.Contains(indexVariables, name); {
	case is("JOB_ID", "JOBID"):
		return "use $TREENODE_JOB_ID"
	case is("ARRAY_JOB_ID", "ARRAY_ID"):
		return "use $TREENODE_JOB_ID, which differs for each job of a sweep"
	case isIndex && c.job.TaskVariable != "":
		return "use $" + c.job.TaskVariable
	case isIndex:
		return "submit with --each i=1..N, and use $TREENODE_EACH_I"
	case is("RESTART_COUNT"):
		return "use $((TREENODE_PART - 1)), and submit with --requeue N"
	case isListed(directoryVariables, name), is("EXECCWD", "CWD_PATH"):
		return "use $PWD, because a job starts in the directory of its submission"
	case is("O_HOME"):
		return "use $HOME"
	case is("TMPDIR", "JOBFS"):
		return "make a directory with \"mktemp -d\""
	case is("NODELIST", "JOB_NODELIST", "NODENAME", "HOSTS"):
		return "use $(hostname)"
	case is("NODEFILE", "HOSTFILE", "DJOB_HOSTFILE"):
		return "leave it out, because a job runs on one machine"
	case is("NNODES", "JOB_NUM_NODES", "NTASKS", "NPROCS", "NTASKS_PER_NODE", "NUM_NODES", "NHOSTS"):
		return "use 1, because a job is one task on one machine"
	case is("PROCID", "LOCALID", "NODEID", "NODENUM", "VNODENUM"):
		return "use 0, because a job is one task on one machine"
	case is("JOB_GPUS", "STEP_GPUS", "GPUFILE"):
		return "use $" + gpuVariable
	}
	const advice = "set it before you start the job"
	var flag string
	switch {
	case strings.Contains(name, "CPUS"), is("NP", "NUM_PPN", "NSLOTS", "DJOB_NUMPROC", "MAX_NUM_PROCESSORS"):
		flag = "--cpus"
	case strings.Contains(name, "_MEM_"):
		flag = "--mem"
	case strings.Contains(name, "GPUS"):
		flag = "--gpus"
	case is("JOB_NAME", "JOBNAME"):
		flag = "--name"
	default:
		return advice + ", because treenode has no equivalent"
	}
	return "write the value that you give to " + flag + ", or " + advice
}

// launch is a call of one of the launchers.
type launch struct {
	at      place
	program string
	// isHidden is set once the script goes on after the call, so that the job's exit code is that of another command.
	isHidden bool
}

// noteLauncher warns of a launcher, and remembers one that is certain to fail without ending the script.
func (c *checker) noteLauncher(at place, program string) {
	if at.certainty >= guarded {
		return
	}
	c.warn("launcher", "%s uses %s, which would start its program through another scheduler, outside this job; run the program without %[2]s", at, program)
	if _, err := exec.LookPath(program); err != nil && at.certainty == always && !at.isChecked && c.failedLaunch == nil {
		c.failedLaunch = &launch{at: at, program: program}
	}
}

// finishLauncher refuses a script that would count as done without having run its program.
func (c *checker) finishLauncher() {
	if l := c.failedLaunch; l != nil && l.isHidden && !c.checksStatus {
		c.refuse("launcher", "%s uses %s, which is not installed. The script would go on without its work, and could count as done.\n"+
			"Run the program without %[2]s", l.at, l.program)
	}
}
