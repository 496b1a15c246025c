package runcmd

import (
	"context"
	"errors"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
)

const submitHelp = "Put a job into the queue, and return. When it is its turn on any machine, it\n" +
	"starts there as \"treenode run\" would, with your arguments, working directory,\n" +
	"environment, umask and limits. You can log out meanwhile, and a reboot loses no\n" +
	"waiting job. The command starts at most once. Without a command, submit keeps\n" +
	"standard input as the job's script, and runs it with its #! line, or with sh.\n\n" +
	"A job runs its shell script as it is now, and other files as they are at its\n" +
	"start. With --copy, it runs a copy of the project as it is now, also on a\n" +
	"machine that lacks the project. What git ignores is linked, results stay in the\n" +
	"copy, and logs go to PROJECT.logs.\n\n" +
	"--attach stays in the foreground instead, as \"treenode run\" does, and has the\n" +
	"same exit codes. The command gets your input, output and terminal, and is\n" +
	"stopped when submit ends. Without a command, it is your shell.\n\n" +
	"--each submits a job for each value, and for each combination if you repeat it,\n" +
	"all or none. {NAME} in the arguments and in --log becomes the job's value, which\n" +
	"it also gets as TREENODE_EACH_NAME.\n\n" +
	"--requeue continues an interrupted job in further parts, which share its ID and\n" +
	"its log. Each waits its turn, and gets its number as TREENODE_PART. The command\n" +
	"must resume from its own checkpoint.\n\n" +
	"Another machine needs a shared directory or --copy, the same program, your\n" +
	"treenode login, and ssh without a prompt or an agent. submit names each machine\n" +
	"that it leaves out.\n\n" +
	"\"treenode jobs\" shows the job, also after its end. \"treenode logs\" prints its\n" +
	"output, \"treenode wait\" waits for it, \"treenode cancel\" ends it, and \"treenode\n" +
	"retry\" submits it again. They take its ID, which the command gets as\n" +
	"TREENODE_JOB_ID, or a --name that many jobs may share.\n\n" +
	"A job that repeats an unsuccessful one of its name, with the same directory,\n" +
	"arguments, script and variables, becomes its retry. Using a name again dismisses\n" +
	"its jobs that you had canceled, and those that had ended 30 days before."

// NewSubmit returns the "submit" command.
func NewSubmit() *cobra.Command {
	var (
		o       claimFlags
		command process.Command
		w       submitter
		accept  bool
		attach  bool
	)
	cmd := &cobra.Command{
		Use:   "submit [flags] -- COMMAND [ARGUMENT]...",
		Short: "Run a command or a shell on whichever machine is free",
		Long:  submitHelp,
		Example: "  treenode submit --gpus 2 --for 8h -- python train.py\n" +
			"  treenode submit --copy --gpus 1 -- python train.py\n" +
			"  treenode submit --attach --gpus 1 --cpus 8 --mem 64GiB --for 2h\n" +
			"  treenode submit --gpus 1 --name lr --each lr=0.1,0.01 --each seed=1..50 --max-running 8 -- python train.py --lr {lr} --seed {seed}\n" +
			"  treenode submit --gpus 4 --for 12h --grace 5m --requeue 14 -- python train.py --resume\n" +
			"  treenode submit --cpus 1 --after lr -- python plot.py\n" +
			"  treenode submit --gpus 1 --log out-%j.log <job.sh\n" +
			"  id=$(treenode submit -q --gpus 1 -- python train.py) && treenode wait $id",
		RunE: func(cmd *cobra.Command, args []string) error {
			command.Args = args
			switch {
			case runtime.GOOS != "linux":
				return errors.New("submit needs Linux")
			case accept:
				return acceptJob(cmd, &o, args)
			case attach:
				return w.attach(cmd, &o, command)
			}
			if err := w.resolve(cmd, &o, &command); err != nil {
				return err
			}
			return w.submit(cmd, &o, command)
		},
	}
	o.addNewClaim(cmd)
	addGraceFlag(cmd, &command.Grace)
	f := cmd.Flags()
	f.Lookup("below").Usage = "claim only in this provider's subtree, such as one machine or a rack (default: on any machine)"
	f.Lookup("lease").Usage = "how long the job's machine may be unreachable before the claim is released"
	f.Lookup("name").Usage = "name of the job, which others may share; it selects them all in jobs, wait and cancel"
	f.StringVar(&w.logPattern, "log", "", "append the job's output to this `file`, in which %j is the job's ID (default: a new treenode-%j.log, or none with --attach)")
	f.BoolVarP(&w.quiet, "quiet", "q", false, "print only the job's ID, one to a line")
	f.StringArrayVar(&w.each, eachFlag, nil, "submit a job for each value in `NAME=VALUES`, which are a,b,c or 1..200 or @FILE with one to a line; may be repeated")
	f.IntVar(&w.description.MaxRunning, "max-running", 0, "wait until fewer than this `number` of your jobs of its name are in the queue or running")
	f.StringSliceVar(&w.after, "after", nil, "wait until these `jobs`, by ID or name, have succeeded; if one does not, this job is canceled")
	f.IntVar(&w.description.Requeue, "requeue", 0, "run the command again, up to this `number` of times, when its time is over or its machine shuts down or is drained")
	f.BoolVar(&w.description.Notify, notifyFlag, false, "tell the lab's chat when the job, or the last job of its name, has ended, and how")
	f.BoolVar(&w.copies, copyFlag, false, "run the job from a copy of the project as it is now: the git work tree, or else this directory")
	f.BoolVar(&attach, attachFlag, false, "stay in the foreground, and give the command your input, output and terminal; without a command, start your shell")
	f.StringSliceVar(&o.exclude, "exclude", nil, "never start on these `machines`, separated by commas")
	cmdutil.IgnoreEnvironment(cmd, attachFlag, notifyFlag, "quiet", eachFlag, "max-running", "after", "requeue")
	addNoChecksFlag(cmd, &w.description.NoScriptChecks)
	addHiddenFlag(cmd, &accept, dispatch.AcceptFlag)
	f.SetInterspersed(false) // flags after the command belong to the command
	return session.AddFlags(cmd)
}

// addHiddenFlag adds a flag that only treenode itself gives.
func addHiddenFlag(cmd *cobra.Command, value *bool, name string) {
	cmd.Flags().BoolVar(value, name, false, "for the processes of \"treenode submit\"")
	cmd.Flags().Lookup(name).Hidden = true
	cmdutil.IgnoreEnvironment(cmd, name)
}

// connectHere connects as a job on this machine does.
func connectHere(ctx context.Context, cmd *cobra.Command, flags *claimFlags) (*session.Session, error) {
	if remote.InputHoldsToken(cmd) {
		return nil, cmdutil.Usagef(`"--token-file -" cannot be used to start a job, whose processes need standard input or outlive it; name a file instead`)
	}
	ctx, err := withMachineLogin(ctx, flags, cmd.Flags().Changed("wait"))
	if err != nil {
		return nil, err
	}
	cmd.SetContext(remote.ForJob(ctx, remote.Job{Token: flags.token}))
	s, err := session.Connect(cmd)
	if err != nil {
		return nil, err
	}
	if err := s.CheckMachineLogin(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}
