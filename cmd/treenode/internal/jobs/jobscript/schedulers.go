package jobscript

import (
	"cmp"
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
		`|LS_SUBCWD|__LSF_JOB_TMPDIR__|LSB_(JOB[A-Z_]+|DJOB_[A-Z]+|HOSTS|MCPU_HOSTS|MAX_NUM_PROCESSORS|QUEUE|OUTDIR|EXECCWD)` +
		`|SGE_(O_[A-Z]+|TASK_[A-Z]+|CWD_PATH|GPUS?|HGR_\w+|JOB_SPOOL_DIR|STD(OUT|ERR)_PATH)|NSLOTS|PE_HOSTFILE)$`)
	// optionsVariable matches a script's own variable for further options, which may well be empty.
	optionsVariable = lazyregexp.New(`_(ARGS|FLAGS|OPTIONS|OPTS|PARAMS)$`)
	// schedulerWord matches a name or a word that suggests a test for a scheduler.
	schedulerWord = lazyregexp.New(`(?i)slurm|\b(pbs|lsf|sge)(\b|_)|\b(sbatch|srun|squeue|scontrol|sinfo|qsub|qstat|bsub|bjobs|aprun|blaunch|jsrun|pbsdsh)\b`)
	// directive matches the start of a line with options for a scheduler.
	directive = lazyregexp.New(`(?m)^[ \t]*(#SBATCH\b|(#PBS|#BSUB|#\$)[ \t]*-+\w)`)
)

// ambiguousVariables has, by directive, the variables that count as a scheduler's only in a script with such lines.
var ambiguousVariables = map[string]string{
	"#SBATCH": "TMPDIR TMP",
	"#BSUB":   "TMPDIR TMP",
	"#PBS":    "TMPDIR TMP NCPUS",
	"#$":      "TMPDIR TMP JOB_ID JOB_NAME NHOSTS",
}

// noteDirectives warns of a script's options for a scheduler.
func (c *checker) noteDirectives(text []byte) {
	for _, match := range directive.FindAllSubmatch(text, -1) {
		prefix := cmp.Or(string(match[2]), string(match[1]))
		c.warn(prefix, "the script's %s lines have no effect; give flags such as --gpus, --for and --each to \"treenode submit\"", prefix)
		for name := range strings.FieldsSeq(ambiguousVariables[prefix]) {
			c.ambiguous[name] = true
		}
	}
}

// isUnset reports whether a variable is one that a scheduler would set, and that the job lacks.
func (c *checker) isUnset(name string) bool {
	if _, inherited := c.env[name]; inherited || c.assigned[name] {
		return false
	}
	return (c.ambiguous[name] && !c.hasUnknownCode) || (mayNameScheduler(name) && schedulerVariable.MatchString(name) && !optionsVariable.MatchString(name))
}

// mayNameScheduler saves most scripts the compilation of the patterns for a scheduler's variables.
func mayNameScheduler(text string) bool {
	return slices.ContainsFunc([]string{"SLURM", "PBS_", "LS_", "LSB_", "LSF_", "SGE_", "NSLOTS", "PE_"}, func(part string) bool { return strings.Contains(text, part) })
}

// advice has what to do without a variable, by a pattern of its name. The first match counts. NAME stands for the variable.
// A value that a later line would compute differently, such as $PWD, is assigned at the top.
var advice = []struct {
	pattern *lazyregexp.Regexp
	text    string
}{
	{lazyregexp.New(`_ARRAY_(JOB_)?ID$`), "use $TREENODE_JOB_ID, which differs for each job of a sweep"},
	{lazyregexp.New(`^([A-Z]+_)?JOB_?ID$`), "use $TREENODE_JOB_ID"},
	{lazyregexp.New(`_RESTART_COUNT$`), "use $((TREENODE_PART - 1)), and submit with --requeue N"},
	{lazyregexp.New(`_(SUBMIT_DIR|O_WORKDIR|SUBCWD|EXECCWD|CWD_PATH)$`), `put export NAME="$PWD" at the top of the job's shell script, where that is the directory of the submission`},
	{lazyregexp.New(`_O_HOME$`), "use $HOME"},
	{lazyregexp.New(`^TMP$|TMPDIR|_JOBFS$`), `put export NAME="$(mktemp -d)" at the top of the job's shell script, and remove that directory at its end`},
	{lazyregexp.New(`_(NODELIST|NODENAME)$|LSB_HOSTS`), "use $(hostname)"},
	{lazyregexp.New(`_(NODE|HOST)FILE$`), "leave it out, because a job runs on one machine"},
	{lazyregexp.New(`(_NNODES|_NUM_NODES|_NTASKS|_NPROCS|_NTASKS_PER_NODE|NHOSTS)$`), "use 1, because a job is one task on one machine"},
	{lazyregexp.New(`_(PROCID|LOCALID|NODEID|V?NODENUM)$`), "use 0, because a job is one task on one machine"},
	{lazyregexp.New(`_(JOB_GPUS|STEP_GPUS|GPUFILE)$|^SGE_(HGR_)?(?i:gpu)`), "use $" + gpuVariable},
	{lazyregexp.New(`CPUS|(_NP|_NUM_PPN|NSLOTS|_NUMPROC|_NUM_PROCESSORS)$`), "write the value that you give to --cpus, or set it before you start the job"},
	{lazyregexp.New(`_MEM_`), "write the value that you give to --mem, or set it before you start the job"},
	{lazyregexp.New(`GPUS`), "write the value that you give to --gpus, or set it before you start the job"},
	{lazyregexp.New(`JOB_?NAME$`), "write the value that you give to --name, or set it before you start the job"},
}

// equivalent returns the advice for a variable of a scheduler.
func (c *checker) equivalent(g gap) string {
	switch isIndex := slices.Contains(indexVariables, g.name); {
	case g.at.selectsGPUs:
		return "remove the setting, because treenode selects the job's GPUs"
	case isIndex && c.job.TaskVariable != "":
		return "use $" + c.job.TaskVariable
	case isIndex:
		return "submit with --each i=FIRST..LAST, the range of the array; that sets the variable"
	}
	for _, a := range advice {
		if a.pattern.MatchString(g.name) {
			return strings.ReplaceAll(a.text, "NAME", g.name)
		}
	}
	return "set it before you start the job, because treenode has no equivalent"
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
