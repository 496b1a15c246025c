package runcmd

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/lifecycle"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order"
	"github.com/treenode/treenode/transport/wire"
)

// runOnMachine offers a claim to a real "treenode run --submitted", as the waiter does, and returns the job's complete log.
func (d *desk) runOnMachine(start dispatch.Start) string {
	d.t.Helper()
	ctx := d.t.Context()
	request := wire.FindClaim{Question: wire.Question{Below: deskUUID, Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1}}}}}
	held, err := d.client.Hold(client.WithJobID(ctx, start.ID), request, client.HoldOptions{Lease: start.Lease})
	d.check(err)
	defer held.Abandon()
	offer, _ := held.Offer()
	start.Offer, start.Simulated = lifecycle.OfferedJob{Offer: offer}, deskUUID
	login := append(os.Environ(), "PATH="+os.Getenv("HOME"), "TMPDIR=", "OF_LOGIN=1", "SEED=login")
	if declined, err := (dispatch.OSProcesses{}).Run(ctx, &start, d.args(""), login); declined != nil || err != nil {
		d.t.Fatalf("got the reply %+v and the error %v, want the job to start", declined, err)
	}
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		_, err := d.client.Consumer(ctx, offer.Chosen.Consumer)
		log, _ := os.ReadFile(string(start.Log))
		if client.CodeOf(err) == wire.CodeConsumerNotFound {
			return string(log)
		} else if time.Now().After(end) {
			d.t.Fatalf("got the log %q and the error %v, want the job to release its claim", log, err)
		}
	}
}

func TestJobHasTheStateOfItsSubmission(t *testing.T) {
	const script = `echo "umask=$(umask) files=$(ulimit -Sn) core=$(ulimit -Sc) dir=$(pwd -P) PWD=$PWD"
echo "SEED=$SEED login=$OF_LOGIN TMPDIR=$TMPDIR PATH=${PATH%%:*} part=$TREENODE_PART args=$*"
read text <input; echo "input=$text"; exit 3
`
	for name, c := range map[string]struct{ words, args, input string }{
		"command":        {"-- /bin/sh job.sh a \xff", "a \xff", "edited"},
		"script":         {"", "", "edited"},
		"command's copy": {"--copy -- /bin/sh job.sh PROJECT/input", "PROJECT/input", "submitted"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.startWaiter()
			home, err := filepath.EvalSymlinks(os.Getenv("HOME"))
			d.check(err)
			project := filepath.Join(home, "project")
			d.check(os.Mkdir(project, 0o700))
			t.Chdir(project)
			d.check(os.WriteFile("job.sh", []byte(script), 0o600))
			d.check(os.WriteFile("input", []byte("submitted\n"), 0o600))
			t.Setenv("SEED", "7 \xff")
			t.Setenv("PATH", project+":"+home)
			t.Setenv("TMPDIR", home)
			cmd := NewSubmit()
			if c.words == "" {
				cmd.SetIn(strings.NewReader("#!/bin/sh\n" + script))
			}
			defer syscall.Umask(syscall.Umask(0o027))
			s, err := d.execute(cmd, "--cpus 1 --requeue 1 "+strings.ReplaceAll(c.words, "PROJECT", project))
			d.check(err)

			// The machine's login has other settings.
			syscall.Umask(0o002)
			t.Chdir(home)
			d.check(os.WriteFile(project+"/input", []byte("edited\n"), 0o600))
			o := s.Orders[0]
			start := dispatch.Start{Job: o.Job, Script: s.Files[o.ScriptFile]}
			if o.Job.Shell != nil {
				start.ShellScript = s.Files[o.Job.Shell.File]
			}
			start.Env = slices.Concat(s.Env, start.Env)
			if !slices.Equal(start.Limits, order.SoftLimits()) {
				t.Errorf("got the limits %v in the order, want the submitter's %v", start.Limits, order.SoftLimits())
			}
			start.Limits = []order.Limit{{Resource: syscall.RLIMIT_CORE}, {Resource: syscall.RLIMIT_NOFILE, Soft: 321}}
			dir := project
			if start.Copy != nil {
				archive, err := os.Open(filepath.Join(d.dir, "files", start.Copy.Digest))
				d.check(err)
				defer archive.Close()
				d.check(start.Copy.Unpack(archive, nil, nil))
				dir = start.Copy.Path()
			}

			log := d.runOnMachine(start)
			for _, want := range []string{
				"umask=0027 files=321 core=0 dir=PROJECT PWD=PROJECT\n",
				"SEED=7 \xff login= TMPDIR=" + home + " PATH=PROJECT part=1 args=" + c.args + "\n",
				"input=" + c.input + "\n",
				"has ended with exit code 3\n",
			} {
				if want = strings.ReplaceAll(want, "PROJECT", dir); !strings.Contains(log, want) {
					t.Errorf("got the log %q, want %q in it", log, want)
				}
			}
		})
	}
}

func TestAttachedJobRecordsTheStateOfItsCaller(t *testing.T) {
	t.Setenv("SEED", "7")
	defer syscall.Umask(syscall.Umask(0o027))
	var spec lifecycle.AttachedOptions
	spec.Job.Dir, spec.Details = []byte("/project"), &wire.ConsumerDetails{}
	j := jobForMachine(t.Context(), &spec, []string{"train", "a"})
	if j.Umask != 0o027 || !slices.Equal(j.Limits, order.SoftLimits()) {
		t.Errorf("got the umask %#o and the limits %v, want 027 and %v", j.Umask, j.Limits, order.SoftLimits())
	}
	if env := dispatch.Convert[string](j.Env); !slices.Contains(env, "SEED=7") || !slices.Contains(env, "PWD=/project") {
		t.Error("the job lacks the caller's SEED=7, or PWD=/project")
	}
}
