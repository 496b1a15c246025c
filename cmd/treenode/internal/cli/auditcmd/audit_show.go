package auditcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/audit"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

const (
	// defaultLast is the default of --last.
	defaultLast = 100
	// maxChangesShown limits the changes printed per record in table output.
	maxChangesShown = 12
)

var errNoAudit = errors.New("none of the nodes keeps an audit log: see \"treenode serve --audit-dir\"")

func newAuditShow() *cobra.Command {
	var f client.AuditFilter
	var since string
	var last int
	cmd := session.AddFlags(&cobra.Command{
		Use:   "show [DIR]",
		Short: "List changes with their author, old and new values, and outcome",
		Long: "List the changes in an audit log, newest last: from a node of the cluster, or\n" +
			"from the files in a directory. Reading a node's log requires an administrator.\n\n" +
			"A \"gap\" marks changes that this node missed; try another node with --endpoint.\n\n" +
			"Exit codes: as for all commands; also 3 if the chain in a directory is broken.",
		Example: "  treenode audit show --target host-17 --since 24h      # who deleted it?\n" +
			"  treenode audit show --user 5f0c2a --last 0 -o json\n" +
			"  treenode audit show /var/lib/treenode/audit --target provider:compute1",
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			f.Since, err = cmdutil.ParseRecent(since, last)
			if err != nil {
				return err
			}
			if len(args) == 0 {
				return session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
					return showRemoteAudit(ctx, s, f, last)
				})(cmd, args)
			}
			s, err := offlineSession(cmd)
			if err != nil {
				return err
			}
			defer s.StopProgress()
			return showLocalAudit(s, args[0], f, last)
		},
	})
	flags := cmd.Flags()
	flags.StringVar(&since, "since", "", "only changes since: "+cmdutil.SinceHelp)
	flags.StringVar(&f.User, "user", "", "only changes by the user with this id")
	flags.StringVar(&f.Target, "target", "", "only changes to this name or UUID, optionally as kind:name (provider:compute1)")
	flags.IntVar(&last, "last", defaultLast, "number of most recent records to show; 0 for all")
	return cmd
}

// showRemoteAudit prints the audit log of the first node that keeps one.
func showRemoteAudit(ctx context.Context, s *session.Session, f client.AuditFilter, last int) error {
	var records []wire.AuditRecord
	var notes string
	err := callAuditNode(ctx, s, func(ctx context.Context) (err error) {
		records, err = lastRecords(last, func(limit int, after string) ([]wire.AuditRecord, string, error) {
			page, err := s.AuditPage(ctx, f, limit, after)
			return page.Records, page.Next, err
		})
		if err == nil {
			notes = missingNotes(ctx, s, f.Since, last, records)
		}
		return err
	})
	if err != nil {
		return err
	}
	err = showRecords(s, records)
	fmt.Fprint(s.Cmd.ErrOrStderr(), notes)
	return err
}

// missingNotes says what the audit log lacks of the period that records cover. A filtered search omits gaps, but a
// history has them, and says where the log begins. So this requests the history of a provider that cannot exist.
func missingNotes(ctx context.Context, s *session.Session, since time.Time, last int, records []wire.AuditRecord) string {
	if last > 0 && len(records) >= last {
		since = records[0].Time
	}
	h, err := s.HistoryPage(ctx, "provider:"+uuid.Nil.String(), since, 0, "")
	if err != nil {
		return fmt.Sprintf("Note: cannot check the audit log for gaps: %v\n", err)
	}
	var b strings.Builder
	for _, r := range slices.Backward(h.Records) {
		shown := slices.ContainsFunc(records, func(other wire.AuditRecord) bool { return slices.Equal(other.Gap, r.Gap) })
		if r.Gap != nil && !shown {
			render.Linef(&b, "Note: %s.", describeMarker(&r))
		}
	}
	if h.Next != "" { // bulk changes have filled the page, and reading them all could take minutes
		render.Linef(&b, "Note: only the latest part of this period was checked for gaps. To check all, on a node: treenode audit verify DIR")
	}
	if h.KnownSince.IsZero() || h.KnownSince.After(since) {
		render.Linef(&b, "%s", beginningNote(&h)+restoreNote(h.Records))
	}
	return b.String()
}

// callAuditNode tries call on each node in turn until it finds one that keeps an audit log.
func callAuditNode(ctx context.Context, s *session.Session, call func(context.Context) error) error {
	err := call(ctx)
	for _, endpoint := range s.Endpoints() {
		if client.CodeOf(err) != wire.CodeNotFound {
			break
		}
		err = call(client.WithEndpoint(ctx, endpoint))
	}
	if client.CodeOf(err) == wire.CodeNotFound {
		return errNoAudit
	}
	return err
}

// lastRecords reads pages until it has last records, or all if last is 0, and returns them oldest
// first.
func lastRecords(last int, read func(limit int, after string) ([]wire.AuditRecord, string, error)) ([]wire.AuditRecord, error) {
	records := []wire.AuditRecord{}
	for after := ""; ; {
		page, next, err := read(min(max(last-len(records), 0), wire.PageAuditMax), after)
		if err != nil {
			return nil, err
		}
		records = append(records, page...)
		after = next
		enough := last > 0 && len(records) >= last
		if after == "" || enough {
			slices.Reverse(records)
			return records, nil
		}
	}
}

func showLocalAudit(s *session.Session, dir string, f client.AuditFilter, last int) error {
	q := audit.Query{Target: f.Target, User: f.User, Since: f.Since}
	records := []wire.AuditRecord{}
	var failed error
	for l, err := range audit.Lines(dir) {
		if err != nil {
			failed = errors.Join(failed, err)
			continue // later files are still readable if one is missing
		}
		if !q.Wants(&l.Record) {
			continue
		}
		if records = append(records, api.ShowAudit(&l.Record)); last > 0 && len(records) >= 2*last {
			records = append(records[:0], records[len(records)-last:]...)
		}
	}
	if errors.Is(failed, os.ErrNotExist) {
		return cmdutil.Usagef("%w", failed)
	}
	if last > 0 {
		records = records[max(0, len(records)-last):]
	}
	err := showRecords(s, records)
	if _, ok := errors.AsType[*audit.BrokenError](failed); ok {
		failed = &cmdutil.CodeError{Code: cmdutil.ExitCorrupt, Err: fmt.Errorf("%w: %w", errBrokenAudit, failed)}
	}
	return errors.Join(err, failed)
}

// showRecords prints records. In a table, each is followed by its changes.
func showRecords(s *session.Session, records []wire.AuditRecord) error {
	header := []string{"INDEX", "TIME", "USER", "PROJECT", "OPERATION", "TARGETS", "OUTCOME", "CLIENT", "REQUEST"}
	return s.Show(records, func(out io.Writer) error { return printRecords(s, out, header, auditRow, records) })
}

func printRecords(s *session.Session, out io.Writer, header []string, row func(*wire.AuditRecord) []string, records []wire.AuditRecord) error {
	rows := make([][]string, len(records))
	for i := range records {
		rows[i] = row(&records[i])
	}
	var table strings.Builder
	if err := render.Table(render.NoWrap(out, &table), header, rows, "PROJECT", "REQUEST"); err != nil {
		return err
	}
	var changes []wire.Change
	for i := range records {
		changes = append(changes, records[i].Changes...)
	}
	names := s.ChangeNames(changes) // a name found in any record is used for all of them
	var b strings.Builder
	i := -1 // the header line
	for line := range strings.Lines(table.String()) {
		b.WriteString(line)
		if i >= 0 && i < len(records) {
			for _, change := range changeLines(&records[i], names) {
				b.WriteString("    " + change + "\n")
			}
		}
		i++
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// changeLines formats the changes of a record.
func changeLines(r *wire.AuditRecord, names map[string]string) []string {
	var lines []string
	names = render.NamesIn(r.Changes, names)
	for _, c := range r.Changes[:min(len(r.Changes), maxChangesShown)] {
		lines = append(lines, render.ChangeLine(&c, names))
	}
	if more := len(r.Changes) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("… %d more (-o json)", more))
	}
	if r.MoreChanges > 0 {
		lines = append(lines, fmt.Sprintf("… %d more that the audit log omitted", r.MoreChanges))
	}
	return lines
}

func auditRow(r *wire.AuditRecord) []string {
	project, operation, outcome := r.Project, strings.Join(r.Ops, ", "), r.Outcome
	targets := strings.Join(r.Targets, " ")
	if r.System {
		project = "system"
	}
	if r.MoreTargets > 0 {
		targets += fmt.Sprintf(" and %d more", r.MoreTargets)
	}
	if r.Replayed {
		outcome += fmt.Sprintf(" earlier, at index %d", r.FirstIndex)
	}
	if r.Kind != string(audit.Change) && r.Kind != string(audit.Request) {
		operation = describeMarker(r)
	}
	return []string{render.Number(r.Index), render.Timestamp(r.Time), render.OrDash(r.User), render.OrDash(project), operation, render.OrDash(targets), render.OrDash(outcome), render.OrDash(r.Client), render.OrDash(requestOf(r))}
}

// describeMarker describes a record that is not a change, such as a gap.
func describeMarker(r *wire.AuditRecord) string {
	if len(r.Gap) == 2 {
		return fmt.Sprintf("gap: entries %d to %d are not in this node's audit log", r.Gap[0], r.Gap[1])
	}
	return r.Kind
}

func requestOf(r *wire.AuditRecord) string {
	if r.GlobalRequest == "" {
		return r.APIRequest
	}
	return r.APIRequest + " for " + r.GlobalRequest
}
