package auditcmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/api"
)

var (
	errBrokenAudit  = errors.New("the audit log failed verification")
	errAuditsDiffer = errors.New("the audit logs differ")
)

// NewAudit returns the "audit" command.
func NewAudit() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Show who changed what, and verify the audit log",
		Long:  "Read the audit logs that nodes keep with \"serve --audit-dir\": every change, who made it, and its outcome.",
		Example: "  treenode audit show --target host-17 --since 24h\n" +
			"  treenode audit verify /var/lib/treenode/audit",
	}
	return cmdutil.Group(cmd, newAuditVerify(), newAuditShow())
}

// addOutputFlag adds --output to an offline command.
func addOutputFlag(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().StringP("output", "o", session.Formats[0], strings.Join(session.Formats, ", "))
	cmdutil.CompleteFlag(cmd, "output", session.Formats...)
	return cmd
}

func newAuditVerify() *cobra.Command {
	return addOutputFlag(&cobra.Command{
		Use:   "verify DIR [DIR2]",
		Short: "Verify an audit log, or compare those of two nodes",
		Long: "Check that an audit log has not been modified: each line has a checksum of the\n" +
			"previous one. The first bad line is reported.\n\n" +
			"With two directories, verify both and find the first change in which they\n" +
			"differ. All nodes of a cluster record the same changes. Anyone who can write\n" +
			"the files can rewrite the whole chain; only this comparison, or a copy of the\n" +
			"last line, detects that.\n\n" +
			"Exit codes: 0 intact, and both the same; 1 they differ; 2 wrong usage; 3\n" +
			"modified or corrupt.",
		Example: "  treenode audit verify /var/lib/treenode/audit\n" +
			"  treenode audit verify n1/audit n2/audit -o json",
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := offlineSession(cmd)
			if err != nil {
				return err
			}
			defer s.StopProgress()
			return verifyAudits(s, args)
		},
	})
}

// offlineSession returns a session without a cluster connection.
func offlineSession(cmd *cobra.Command) (*session.Session, error) {
	format, err := cmdutil.OneOf(cmd, "output", session.Formats)
	if err != nil {
		return nil, err
	}
	s := session.Offline(cmd, format)
	s.StopProgress = render.Progress(cmd.ErrOrStderr(), "reading the audit log")
	return s, nil
}

// VerifyResult is the output of "treenode audit verify".
type VerifyResult struct {
	Audits     []audit.Report    `json:"audits"`
	Comparison *audit.Comparison `json:"comparison,omitempty"`
}

func verifyAudits(s *session.Session, dirs []string) error {
	var v VerifyResult
	broken := false
	for _, dir := range dirs {
		r, err := audit.Verify(dir)
		if errors.Is(err, os.ErrNotExist) {
			return cmdutil.Usagef("%w", err)
		}
		if err != nil {
			return err
		}
		if r.Lines == 0 && r.Broken == nil {
			return cmdutil.Usagef("%s: no audit log found", dir)
		}
		broken = broken || r.Broken != nil
		v.Audits = append(v.Audits, r)
	}
	if len(dirs) == 2 && !broken {
		c, err := audit.Compare(v.Audits[0], v.Audits[1])
		if err != nil {
			return cmdutil.Usagef("%w", err)
		}
		v.Comparison = &c
	}
	if err := s.Show(v, func(out io.Writer) error { return printVerdict(out, v) }); err != nil {
		return err
	}
	switch {
	case broken:
		return &cmdutil.CodeError{Code: cmdutil.ExitCorrupt, Err: errBrokenAudit}
	case v.Comparison != nil && v.Comparison.Difference != nil:
		return errAuditsDiffer
	}
	return nil
}

func printVerdict(out io.Writer, v VerifyResult) error {
	for i := range v.Audits {
		if err := render.Pairs(out, auditPairs(&v.Audits[i])); err != nil {
			return err
		}
	}
	if v.Comparison == nil {
		return nil
	}
	return render.Pairs(out, comparisonPairs(v.Comparison))
}

func auditPairs(r *audit.Report) [][]string {
	begins := "at the first line"
	if r.After != "" {
		begins = fmt.Sprintf("at %s, which continues %s", r.Begins, r.After)
	}
	pairs := [][]string{
		{"audit", r.Dir}, {"node", render.OrDash(r.Node)}, {"cluster", render.OrDash(r.Cluster)},
		{"lines", fmt.Sprintf("%d in %s, of which %d record changes; the chain starts %s", r.Lines, phrase.Count(int64(r.Files), "file"), r.Changes, begins)},
	}
	if r.First > 0 {
		entries := fmt.Sprintf("%d to %d", r.First, r.Last)
		if !r.From.IsZero() {
			entries += fmt.Sprintf(", %s to %s", render.Timestamp(r.From), render.Timestamp(r.To))
		}
		pairs = append(pairs, []string{"entries", entries})
	}
	for i, g := range r.Gaps {
		pairs = append(pairs, []string{render.FirstLabel(i, "not applied", "one by one"), fmt.Sprintf("%d to %d, received as a snapshot, or lost", g[0], g[1])})
	}
	if r.Torn > 0 {
		pairs = append(pairs, []string{"torn", fmt.Sprintf("%d lines were cut off by a crash and written again", r.Torn)})
	}
	if r.Rewound > 0 {
		pairs = append(pairs, []string{"rewound", fmt.Sprintf("%d times: later entries replaced earlier ones", r.Rewound)})
	}
	if r.Unfinished {
		pairs = append(pairs, []string{"unfinished", "the last line is incomplete: it is being written, or a crash cut it off"})
	}
	verdict := "intact: every line follows from the previous one"
	if b := r.Broken; b != nil {
		verdict = fmt.Sprintf("BROKEN at %s, line %d: %s", b.File, b.Line, b.Reason)
	}
	return append(pairs, []string{"last line", render.OrDash(r.LastLine)}, []string{"chain", verdict})
}

func comparisonPairs(c *audit.Comparison) [][]string {
	if c.From > c.To {
		return [][]string{{"both", "have no entry in common"}}
	}
	pairs := [][]string{{"both", fmt.Sprintf("entries %d to %d, %d lines the same", c.From, c.To, c.Lines)}}
	if d := c.Difference; d != nil {
		pairs = append(pairs,
			[]string{"THEY DIFFER", fmt.Sprintf("at index %d, command %d", d.Index, d.Command)},
			[]string{"the first", recordSummary(d.A)}, []string{"the second", recordSummary(d.B)})
	}
	return pairs
}

// recordSummary formats a record as one line.
func recordSummary(r *audit.Record) string {
	if r == nil {
		return "has no record at that index"
	}
	resp := api.ShowAudit(r)
	return strings.Join(append(auditRow(&resp), changeLines(&resp, nil)...), "  ")
}
