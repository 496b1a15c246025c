package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/setup"
	"github.com/treenode/treenode/internal/secret"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// Verdicts of a finding.
const (
	verdictOK   = wire.FindingOK
	verdictWarn = wire.FindingWarn
	verdictFail = wire.FindingFail
)

type findings = diagnosis.Findings

// NewDoctor returns the "doctor" command.
func NewDoctor() *cobra.Command {
	var dataDir string
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose problems and suggest fixes",
		Long: "Check the cluster and each node for common problems: nodes that are\n" +
			"unreachable, lag or have diverged, a majority that one more failure would end,\n" +
			"wrong clocks, mixed versions, certificates that expire soon, names that differ\n" +
			"only in case or spaces, missing or old automatic backups, a node that lacks\n" +
			"the others' encryption, files that a node cannot reload, broken GPUs, things\n" +
			"that are not being cleaned, closed pools, Nova's hosts below another provider,\n" +
			"its servers that have ids, and each node's failures in the last day.\n" +
			"If this machine enforces claims, check that this is in effect.\n" +
			"Check that a lack of memory does not kill this machine's submitted jobs first.\n" +
			"It also works without a majority. With --data-dir, also check\n" +
			"a node's directory on this machine: disk latency, free space, file modes, and\n" +
			"failures that the node recorded there. The command changes nothing, except that\n" +
			"it writes and removes a temporary file.\n\n" +
			"Unless --timeout is set, a node has 3 seconds to report its status.\n\n" +
			"Exit codes: 0 no check failed (there may be warnings), 1 a check failed.",
		Example: "  treenode doctor --endpoint 10.0.0.1:8778,10.0.0.2:8778,10.0.0.3:8778\n" +
			"  treenode doctor --data-dir /var/lib/treenode\n" +
			"  treenode doctor -o json",
		Args: cobra.NoArgs,
		RunE: session.RunWithHTTP(doctorHTTPClient, func(ctx context.Context, s *session.Session, _ []string) error {
			var f findings
			checkCluster(ctx, s, &f)
			checkRoles(ctx, s, &f)
			checkEnforcement(ctx, &f)
			checkOOMRisks(ctx, &f)
			if dataDir != "" {
				checkDirectory(dataDir, &f)
			}
			for i, one := range f { // a finding may quote an option
				f[i].About = secret.Redact(one.About)
				f[i].Found = secret.Redact(one.Found)
				f[i].Fix = secret.Redact(one.Fix)
			}
			err := s.Show(struct {
				Findings findings `json:"findings"`
			}{f}, func(out io.Writer) error { return printFindings(out, f) })
			failures := 0
			for _, one := range f {
				if one.Verdict == verdictFail {
					failures++
				}
			}
			if failures > 0 {
				err = errors.Join(err, &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: fmt.Errorf("%d of %d checks failed", failures, len(f))})
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "data directory of the node on this machine, which may be running")
	return session.AddFlags(cmd)
}

// checkEnforcement checks the enforcement of claims. It adds no finding on a machine that does not enforce them.
func checkEnforcement(ctx context.Context, f *findings) {
	const check, about = "enforcement", "this machine"
	switch e := setup.CheckEnforcement(ctx); {
	case e.InEffect:
		f.OK(check, about, "the mode %s is in effect", e.Mode)
	case e.Problem != "":
		f.Bad(verdictFail, check, about, "the mode "+e.Mode+" is not in effect: "+e.Problem, e.Fix)
	}
}

// printFindings prints one line per finding, followed by its fix if there is one.
func printFindings(out io.Writer, f findings) error {
	var rows [][]string
	for _, one := range f {
		rows = append(rows, []string{one.Verdict, one.Check, one.About, one.Found})
		if one.Fix != "" {
			rows = append(rows, []string{"", "", "", "→ " + one.Fix})
		}
	}
	// Fixes are not wrapped, so that commands in them can be copied.
	return render.Table(render.NoWrap(out, out), []string{"", "check", "about", "found"}, rows)
}
