package datacmd

import (
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/cluster/logstore"
	"github.com/treenode/treenode/cluster/offline"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
)

var (
	errDirectoriesDiffer = errors.New("the directories differ")
	errInconsistent      = errors.New("the directory's contents are inconsistent")
	errInvariant         = errors.New("the stored state fails a consistency check")
	errCorrupt           = errors.New("the directory is damaged")
)

// NewInspect returns the "inspect" command.
func NewInspect() *cobra.Command {
	var entries, keyFile string
	cmd := &cobra.Command{
		Use:   "inspect DIR|ARCHIVE [DIR2]",
		Short: "Inspect a stopped node's data directory, or an archive",
		Long: "Inspect the data directory of a stopped node, compare two, or verify an archive\n" +
			"(- is standard input). Nothing is changed. The log is read from a copy, which\n" +
			"needs its size in $TMPDIR.\n\n" +
			"Raft does not record how far the log is committed, so entries after \"committed\n" +
			"at least\" may be uncommitted. A \"contradiction\" is a snapshot or checkpoint\n" +
			"that replaying the log does not produce: the state was changed outside the log,\n" +
			"or by a different version.\n\n" +
			"With two directories, the first difference is shown. Differences after\n" +
			"\"committed at least\" are normal: a leader that loses its majority leaves such\n" +
			"entries. If nothing differs although a node halted, suspect its memory.\n\n" +
			"For encrypted directories, put the keys of both nodes into one file.\n\n" +
			"Exit codes: 0 intact, or both the same; 1 they differ, or a directory\n" +
			"contradicts itself; 2 wrong usage, a directory in use, an unusable $TMPDIR, or\n" +
			"nothing to compare; 3 corrupt.",
		Example: "  treenode inspect /var/lib/treenode\n" +
			"  treenode inspect /var/lib/treenode -o json\n" +
			"  treenode inspect /var/lib/treenode --entries 100:120\n" +
			"  treenode inspect n1/data n2/data      # find the first difference\n" +
			"  treenode inspect monday.archive",
		Args: cobra.RangeArgs(1, 2),
		RunE: func(cmd *cobra.Command, args []string) error {
			format, err := cmdutil.OneOf(cmd, "output", session.Formats)
			if err != nil {
				return err
			}
			s := session.Offline(cmd, format)
			keys, err := cmdutil.LoadKeys(keyFile)
			if err != nil {
				return err
			}
			if args[0] == standardStream || isFile(args[0]) {
				if entries != "" || len(args) == 2 {
					return cmdutil.Usagef("%s is not a directory: comparing and --entries work only on data directories, not on archives", args[0])
				}
				return inspectArchive(s, args[0], keys)
			}
			switch {
			case entries != "" && len(args) == 2:
				return cmdutil.Usagef("--entries: cannot be used with two directories")
			case entries != "":
				return withDirectory(args[0], keys, func(d *offline.Directory) error { return listEntries(s, d, entries) })
			case len(args) == 2:
				return withDirectory(args[0], keys, func(a *offline.Directory) error {
					return withDirectory(args[1], keys, func(b *offline.Directory) error { return compareDirectories(s, a, b) })
				})
			}
			return withDirectory(args[0], keys, func(d *offline.Directory) error { return inspectDirectory(s, d) })
		},
	}
	f := cmd.Flags()
	cmdutil.AddKeyFileFlag(f, &keyFile)
	f.StringVar(&entries, "entries", "", "list log entries FROM:TO, inclusive; either end may be omitted")
	f.StringP("output", "o", session.Formats[0], strings.Join(session.Formats, ", "))
	cmdutil.CompleteFlag(cmd, "output", session.Formats...)
	return cmd
}

// withDirectory opens a data directory, calls f, and maps errors to exit codes.
func withDirectory(path string, keys *atrest.Keys, f func(*offline.Directory) error) error {
	d, err := offline.OpenDirectory(path, keys)
	if errors.Is(err, logstore.ErrLocked) {
		return cmdutil.Usagef("%s is in use: stop the node first", path)
	}
	if err == nil {
		err = f(d)
		err = errors.Join(err, d.Close())
	}
	return offlineError(err)
}

func inspectDirectory(s *session.Session, d *offline.Directory) error {
	r := d.Report()
	if err := s.Show(r, func(out io.Writer) error { return printDirectory(out, r) }); err != nil {
		return err
	}
	return reportError(r)
}

// reportError returns the error, with its exit code, for the worst problem in a report.
func reportError(r offline.DirectoryReport) error {
	switch {
	case len(r.Damage) > 0:
		return &cmdutil.CodeError{Code: cmdutil.ExitCorrupt, Err: errCorrupt}
	case len(r.Contradictions) > 0:
		return &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: errInconsistent}
	case r.State != nil && r.State.Violation != "":
		return &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: errInvariant}
	}
	return nil
}

func printDirectory(out io.Writer, r offline.DirectoryReport) error {
	log := "empty"
	if r.Last > 0 {
		log = fmt.Sprintf("entries %d to %d (last of term %d), %s", r.First, r.Last, r.LastTerm, r.RaftLog)
	}
	pairs := [][]string{
		{"directory", r.Path}, {"node", r.NodeID + " (" + r.RaftID + ")"}, {"cluster", render.OrDash(r.ClusterID)},
		{"term", render.Number(r.Term)}, {"vote", render.OrDash(voteText(r))}, {"log", log}, {"committed at least", render.Number(r.Committed)},
	}
	if len(r.Keys) > 0 {
		pairs = append(pairs, []string{"encrypted with", keyNames(r)})
	}
	for i, m := range r.Members {
		role := "voter"
		if !m.Voter {
			role = "nonvoter"
		}
		pairs = append(pairs, []string{render.FirstLabel(i, "members", "(index %d)", r.MembersIndex), fmt.Sprintf("%s at %s, %s", m.RaftID, m.Peer, role)})
	}
	for i, p := range r.Snapshots {
		what := fmt.Sprintf("%s: index %d, term %d, %d bytes, checksums match, digest %v", p.ID, p.Index, p.Term, p.Bytes, p.Digest)
		if p.Error != "" {
			what = fmt.Sprintf("%s: index %d: CORRUPT: %s", p.ID, p.Index, p.Error)
		}
		pairs = append(pairs, []string{render.FirstLabel(i, "snapshots", ""), what})
	}
	if n := len(r.Checkpoints); n > 0 {
		c := r.Checkpoints[n-1]
		fits := "not compared"
		if c.Own != (cluster.Digest{}) {
			fits = "replaying the log gives " + c.Own.String()
			if c.Own == c.Digest {
				fits = "matches the log"
			}
		}
		pairs = append(pairs, []string{"checkpoints", fmt.Sprintf("%d, the newest at %d: index %d has digest %v; %s", n, c.Index, c.Marked, c.Digest, fits)})
	}
	if st := r.State; st != nil {
		note := ""
		if st.Index > r.Committed {
			note = fmt.Sprintf(" (entries from %d on may not be committed)", r.Committed+1)
		}
		pairs = append(pairs,
			[]string{"state", fmt.Sprintf("index %d, revision %d%s", st.Index, st.Revision, note)},
			[]string{"", "digest " + st.Digest.String()},
			[]string{"", fmt.Sprintf("%d providers (%d roots), %d inventories, %d devices", st.Providers, st.Roots, st.Inventories, st.Devices)},
			[]string{"", fmt.Sprintf("%d consumers, %d allocations, %d resource classes, %d traits", st.Consumers, st.Allocations, st.ResourceClasses, st.Traits)})
		if st.Violation != "" {
			pairs = append(pairs, []string{"", "BROKEN: " + st.Violation})
		}
	}
	if r.Diverged != nil {
		pairs = append(pairs, []string{"halted", r.Diverged.Error()})
	}
	for i, text := range r.Contradictions {
		pairs = append(pairs, []string{render.FirstLabel(i, "contradictions", ""), text})
	}
	for i, text := range r.Damage {
		pairs = append(pairs, []string{render.FirstLabel(i, "damage", ""), text})
	}
	return render.Pairs(out, pairs)
}

// keyNames lists the encryption keys that a directory needs.
func keyNames(r offline.DirectoryReport) string {
	var names []string
	for _, k := range r.Keys {
		names = append(names, fmt.Sprintf("%s (%s)", k.Name, k.Fingerprint))
	}
	if r.Plain {
		names = append(names, "partly unencrypted")
	}
	return strings.Join(names, ", ")
}

func voteText(r offline.DirectoryReport) string {
	if r.Vote == "" {
		return ""
	}
	return fmt.Sprintf("%s in term %d", r.Vote, r.VoteTerm)
}

func compareDirectories(s *session.Session, a, b *offline.Directory) error {
	c, err := offline.CompareDirectories(a, b)
	if err != nil {
		return err
	}
	if err := s.Show(c, func(out io.Writer) error { return printComparison(out, c) }); err != nil {
		return err
	}
	if !c.Same && c.Part == "" {
		return cmdutil.Usagef("the directories have no index in common, so they can't be compared")
	}
	if !c.Same {
		return &cmdutil.CodeError{Code: cmdutil.ExitFailure, Err: errDirectoriesDiffer}
	}
	return nil
}

func printComparison(out io.Writer, c offline.Comparison) error {
	var b strings.Builder
	for _, side := range c.Sides {
		fmt.Fprintf(&b, "%s: node %s, entries %d to %d\n", side.Path, side.NodeID, side.First, side.Last)
	}
	if c.EntriesTo > 0 {
		fmt.Fprintf(&b, "both logs have entries %d to %d\n", c.EntriesFrom, c.EntriesTo)
	}
	switch c.Part {
	case "":
		if !c.Same {
			b.WriteString("nothing could be compared\n")
			break
		}
		b.WriteString("they do not differ\n")
		if c.Digest != (cluster.Digest{}) {
			fmt.Fprintf(&b, "the states at index %d have digest %v\n", c.StatesTo, c.Digest)
		}
	case offline.PartCluster:
		b.WriteString("they belong to different clusters\n")
	case offline.PartEntry:
		fmt.Fprintf(&b, "they diverge at index %d: the entries differ\n", c.Index)
	case offline.PartState:
		fmt.Fprintf(&b, "they diverge at index %d: the states after it differ\n", c.Index)
	}
	if c.Index > 0 {
		for _, side := range c.Sides {
			fmt.Fprintf(&b, "\n%s:\n", side.Path)
			if side.Entry != nil {
				writeEntry(&b, *side.Entry)
			} else {
				fmt.Fprintf(&b, "entry %d is not in the log\n", c.Index)
			}
			if side.Digest != (cluster.Digest{}) {
				fmt.Fprintf(&b, "  digest %v\n", side.Digest)
			}
		}
	}
	for _, note := range c.Notes {
		fmt.Fprintf(&b, "\nnote: %s\n", note)
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// parseRange parses FROM:TO. Both ends are inclusive and optional.
func parseRange(s string) (from, to uint64, err error) {
	first, last, found := strings.Cut(s, ":")
	if !found {
		last = first
	}
	from, to = 1, math.MaxInt64
	if first != "" {
		from, err = strconv.ParseUint(first, 10, 63)
	}
	if err == nil && last != "" {
		to, err = strconv.ParseUint(last, 10, 63)
	}
	if err != nil || from > to {
		return 0, 0, cmdutil.Usagef("--entries: %q is not FROM:TO, two indexes in ascending order", s)
	}
	return from, to, nil
}
