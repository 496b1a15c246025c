package migratecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/cmd/treenode/internal/openstack/migrate"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// importer is one run of import.
type importer struct {
	importSource
	migrate.PlanOptions
	verify, dryRun, live bool

	s      *session.Session
	status atomic.Pointer[string] // what the progress line shows
}

// NewImport returns the "import" command.
func NewImport() *cobra.Command {
	var o importer
	cmd := &cobra.Command{
		Use:   "import",
		Short: "Copy a Placement service, or an export, into the cluster",
		Long: "Copy everything from a Placement service, or from a file written by \"treenode\n" +
			"export\", into an empty cluster, and compare both.\n\n" +
			"Stop the source's clients first. To copy most of the data before that, use\n" +
			"--live, and --prune for the rest once they have stopped. If an import is\n" +
			"interrupted, run it again with --resume. With --prune or --merge, repeat the\n" +
			"command unchanged.\n\n" +
			"For Keystone, name a cloud with --os-cloud or OS_CLOUD, or set OS_AUTH_URL,\n" +
			"OS_USERNAME and so on, as for the openstack command. The source is then found\n" +
			"in the catalog.\n\n" +
			"Clients need no restart: a generation that they cached is still valid, or\n" +
			"causes a conflict that makes them read again. This needs the role admin, and\n" +
			"the current version on all nodes. With --ignore-generations, restart the\n" +
			"clients.\n\n" +
			"--verify changes nothing, and lists all differences; the exit code is 1 if\n" +
			"there are any.",
		Example: "  treenode import --from http://10.0.0.9:8778 --from-token-file token\n" +
			"  treenode import --verify -o json       # the source is in Keystone's catalogue: OS_AUTH_URL etc. are set\n" +
			"  treenode import --from http://10.0.0.9:8778 --from-noauth --resume\n" +
			"  treenode import --file export.jsonl",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd) },
	}
	o.addFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.Resume, "resume", false, "continue an interrupted import; fails if the cluster has anything that the source lacks")
	f.BoolVar(&o.Merge, "merge", false, "add to a cluster that is not empty; nothing is removed from it")
	f.BoolVar(&o.Prune, "prune", false, "make the cluster equal to the source: remove what the source lacks")
	f.BoolVar(&o.live, "live", false, "accept a source that changes while it is read")
	f.BoolVar(&o.verify, "verify", false, "only compare, and list the differences")
	f.BoolVar(&o.NoGenerations, "ignore-generations", false, "do not copy or compare generations, for a source that is still "+
		"being written; restart the clients afterwards")
	f.BoolVar(&o.dryRun, "dry-run", false, "print what would be done without writing")
	return session.AddFlags(cmd)
}

func (o *importer) run(cmd *cobra.Command) error {
	cloud, err := cmd.Flags().GetString("os-cloud")
	if err != nil {
		return err
	}
	if err := o.check(cloud); err != nil {
		return err
	}
	modes := 0
	for _, b := range []bool{o.Resume, o.Merge, o.Prune} {
		if b {
			modes++
		}
	}
	switch {
	case modes > 1:
		return cmdutil.Usagef("use only one of --resume, --merge and --prune")
	case o.verify && (o.Resume || o.Prune || o.dryRun):
		return cmdutil.Usagef("--verify: can only be combined with --merge, which allows the cluster to have more than the source")
	case o.concurrency < 1 || o.concurrency > 64:
		return cmdutil.Usagef("--from-concurrency: %d must be from 1 to 64", o.concurrency)
	}
	s, err := session.Connect(cmd)
	if err != nil {
		return err
	}
	defer s.Close()
	o.s = s
	o.setStatus("reading")
	s.StopProgress = render.ProgressFunc(cmd.ErrOrStderr(), func() string { return *o.status.Load() })
	defer s.StopProgress()
	ctx := client.WithConsistency(cmd.Context(), wire.Linearizable)
	start := time.Now()
	target, known, _, err := migrate.ReadCluster(ctx, s.Client, o.setStatus)
	if err != nil {
		return s.ExplainError(err)
	}
	if err := o.PlanOptions.Refuse(target); err != nil && !o.verify { // fail early: reading the source is slow
		return &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: err}
	}
	read, err := o.read(ctx, cmd.InOrStdin(), o.setStatus)
	if err != nil {
		return err
	}
	if err := o.checkNotSelf(ctx, read.ClusterID); err != nil {
		return err
	}
	if read.Unsettled != "" && !o.live {
		return fmt.Errorf("the source is still changing: after %d reads, these were still new or changed: %s; stop its clients, or use --live to import anyway",
			read.Passes, read.Unsettled)
	}
	if o.verify {
		return o.compare(read, target)
	}
	plan, err := migrate.NewPlan(read.Contents, target, known, o.PlanOptions)
	if err != nil {
		return &cmdutil.CodeError{Code: cmdutil.ExitRejected, Err: err}
	}
	return o.write(ctx, read, plan, start)
}

// checkNotSelf fails if Keystone's catalog led to the target cluster, as it does once the endpoint is
// switched. The import would then report success without having read the old service. An explicit
// --from may name the target, to compare its two APIs.
func (o *importer) checkNotSelf(ctx context.Context, sourceID string) error {
	if o.url != "" || sourceID == "" {
		return nil
	}
	target, err := o.s.Cluster(ctx)
	if err != nil {
		return o.s.ExplainError(err)
	}
	if target.ClusterID == sourceID {
		return cmdutil.Usagef("the Placement endpoint in Keystone's catalog is this cluster itself: name the old Placement service with --from URL")
	}
	return nil
}

func (o *importer) setStatus(what string) { o.status.Store(&what) }

// importResult is the output of "treenode import".
type importResult struct {
	migrate.Summary
	DryRun    bool    `json:"dry_run,omitempty"`
	Unsettled string  `json:"unsettled,omitempty"`
	Index     uint64  `json:"index,omitempty"`
	Seconds   float64 `json:"seconds"`
	// Alike lists provider names that a case-insensitive database may have treated as one.
	Alike [][]string `json:"alike,omitempty"`
	// Separated lists the providers that have their UUID as a space, because their ids overlap those of another pool.
	Separated []string `json:"separated,omitempty"`
	// Advice lists what remains to be done before Nova starts.
	Advice []string `json:"advice,omitempty"`
}

func (o *importer) write(ctx context.Context, read migrate.Read, plan *migrate.Plan, start time.Time) error {
	result := importResult{Summary: plan.Summary, DryRun: o.dryRun, Unsettled: read.Unsettled, Alike: read.Contents.SimilarNames(), Separated: read.Contents.Separated()}
	if !o.dryRun {
		if err := plan.Apply(ctx, o.s.Client, o.setStatus); err != nil {
			o.s.StopProgress()
			how := "with --resume"
			if o.Merge || o.Prune { // neither can be combined with --resume
				how = "again"
			}
			return &cmdutil.MessageError{Text: err.Error() + "\nThe data imported so far stays in the cluster. Run the same command " + how + " to continue.", Err: err}
		}
		written, _, at, err := migrate.ReadCluster(ctx, o.s.Client, o.setStatus)
		if err != nil {
			return o.s.ExplainError(err)
		}
		if found := migrate.Compare(read.Contents, written, o.compareOptions()); len(found) > 0 {
			if err := o.printDifferences(found, read, written); err != nil {
				return err
			}
			return fmt.Errorf("everything was written, but the cluster has %s from the source: another client may have written too",
				phrase.Count(len(found), "difference"))
		}
		result.Index, result.Alike = at.Index, written.SimilarNames()
	}
	result.Seconds = time.Since(start).Seconds()
	result.Advice = o.roleAdvice(ctx)
	return o.s.Show(result, func(out io.Writer) error { return printImported(out, result) })
}

func printImported(out io.Writer, r importResult) error {
	rows := [][]string{
		{"providers", render.Number(r.ProvidersCreated), render.Number(r.ProvidersChanged), render.Number(r.ProvidersRemoved), render.Number(r.ProvidersEqual)},
		{"consumers", render.Number(r.ConsumersCreated), render.Number(r.ConsumersChanged), render.Number(r.ConsumersRemoved), render.Number(r.ConsumersEqual)},
		{"resource classes, traits", render.Number(r.ResourceClassesCreated + r.TraitsCreated), "-", render.Number(r.NamesRemoved), "-"},
	}
	if err := render.Table(out, []string{"", "created", "changed", "removed", "equal"}, rows); err != nil {
		return err
	}
	raised := fmt.Sprintf("generations raised: %d\n", r.GenerationsRaised)
	text := raised + fmt.Sprintf("done (transactions: %d), and compared: nothing differs at index %d\n", r.Transactions, r.Index)
	if r.DryRun {
		text = raised + fmt.Sprintf("nothing was written (transactions: %d)\n", r.Transactions)
	}
	if len(r.StandardNames) > 0 {
		text += "these standard traits and classes of a newer OpenStack release were new to the cluster: " + strings.Join(r.StandardNames, ", ") + "\n"
	}
	if r.PoolsClosed {
		text += "the pools of ids are closed, as in the source; repair them, and then run: treenode uncordon --pools\n"
	}
	if len(r.WithoutEnd) > 0 {
		text += "these leased claims were imported without their leases, and stay until you release them: " + strings.Join(r.WithoutEnd, " ") + "\n"
	}
	if r.Unsettled != "" {
		text += "the source was still changing (" + r.Unsettled + "): import again with --prune once its clients have stopped\n"
	}
	for _, names := range r.Alike {
		text += "these names differ only in case or spaces, and are separate providers here: " + phrase.QuotedList(names) + "\n"
	}
	if len(r.Separated) > 0 {
		text += "these pools have their UUID as their space, because they overlapped another pool; correct their ids, or name their space: " + phrase.QuotedList(r.Separated) + "\n"
	}
	for _, advice := range r.Advice {
		text += advice + "\n"
	}
	_, err := io.WriteString(out, text)
	return err
}

func (o *importer) compareOptions() migrate.CompareOptions {
	return migrate.CompareOptions{Extra: o.Merge, Usages: o.file == "" && !o.Merge && !o.live, Resources: o.file != "", Behind: !o.NoGenerations}
}

// Comparison is the output of "treenode import --verify".
type Comparison struct {
	Source      string               `json:"source"`
	Target      string               `json:"target"`
	Differences []migrate.Difference `json:"differences"`
}

func (o *importer) compare(read migrate.Read, target *migrate.Contents) error {
	found := migrate.Compare(read.Contents, target, o.compareOptions())
	if err := o.printDifferences(found, read, target); err != nil {
		return err
	}
	if len(found) > 0 {
		return errors.New("the cluster differs from the source")
	}
	return nil
}

func (o *importer) printDifferences(found []migrate.Difference, read migrate.Read, target *migrate.Contents) error {
	if found == nil {
		found = []migrate.Difference{}
	}
	shown := Comparison{read.Contents.Counts(), target.Counts(), found}
	return o.s.Show(shown, func(out io.Writer) error {
		if len(found) == 0 {
			_, err := fmt.Fprintf(out, "nothing differs: %s\n", shown.Source)
			return err
		}
		rows := make([][]string, len(found))
		for i, d := range found {
			what := d.ID
			if d.Name != "" {
				what = d.Name + " " + d.ID
			}
			rows[i] = []string{d.Kind, what, render.OrDash(d.Field), render.OrDash(d.Source), render.OrDash(d.Target)}
		}
		if err := render.Table(out, []string{"kind", "which", "field", "source", "cluster"}, rows); err != nil {
			return err
		}
		_, err := fmt.Fprintf(out, "\n%s\n  source:  %s\n  cluster: %s\n", phrase.Count(len(found), "difference"), shown.Source, shown.Target)
		return err
	})
}
