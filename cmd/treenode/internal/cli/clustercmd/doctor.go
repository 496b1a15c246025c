package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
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
		Short: "Find what is wrong, and say what to do about it",
		Long: "Ask the cluster, and each of its nodes, for common problems: nodes that can't be reached, lag or differ, a\n" +
			"majority that one more failure would end, wrong clocks, mixed versions, certificates that end soon, names\n" +
			"that differ only in case or blanks, and each node's trouble of the last day. With --data-dir, also check a\n" +
			"node's directory on this machine: the disk's latency and free space, file modes, and notes that the node\n" +
			"left there. The command changes nothing, but writes and removes a file of 4 KiB.\n\n" +
			"Exit codes: 0 nothing fails (there may be warnings), 1 something does.",
		Example: "  treenode doctor --endpoint 10.0.0.1:8778,10.0.0.2:8778,10.0.0.3:8778\n" +
			"  treenode doctor --data-dir /var/lib/treenode\n" +
			"  treenode doctor -o json",
		Args: cobra.NoArgs,
		RunE: remote.RunWithHTTP(doctorHTTPClient, func(ctx context.Context, s *remote.Session, _ []string) error {
			var f findings
			checkCluster(ctx, s, &f)
			checkRoles(ctx, s, &f)
			if dataDir != "" {
				checkDirectory(dataDir, &f)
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
				err = errors.Join(err, &cmdutil.CodeError{cmdutil.ExitFailure, fmt.Errorf("%d of %d checks failed", failures, len(f))})
			}
			return err
		}),
	}
	cmd.Flags().StringVar(&dataDir, "data-dir", "", "data directory of the node on this machine, which may be running")
	return remote.AddFlags(cmd)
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
