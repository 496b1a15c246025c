package findcmd

import (
	"context"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/flavorfile"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/wire"
)

// NewFit returns the "fit" command.
func NewFit() *cobra.Command {
	var path, after, project string
	var q search.Flags
	cmd := &cobra.Command{
		Use:   "fit [CLASS=AMOUNT[,CLASS=AMOUNT]...]...",
		Short: "Count how many of each flavor still fit, and what runs out first",
		Long: "Show how many more requests of this size fit, and what runs out first. With -f, count each flavor on its own.\n" +
			"\"At least\": more may fit, depending on placement. Out-of-service providers do not count.\n\n" +
			"The file is the output of \"openstack flavor list --all --long -f json\", or a list in the syntax of\n" +
			"\"treenode find\":\n\n" +
			"  flavors:\n  - name: small\n    resources: VCPU=2,MEMORY_MB=4GiB\n" +
			"  - name: gpus\n    resources: VCPU=8,MEMORY_MB=64GiB\n    gpus: 2\n    model: h100\n    gpu_memory: 80GiB\n\n" +
			"Flavors of OpenStack are counted by their resources and traits: by tree, or by machine with --in-one COMPUTE_NODE.\n" +
			"Nova also considers images, NUMA nodes and its own filters, so fewer may fit. If a flavor has a condition\n" +
			"that is not counted, such as pci_passthrough:alias, a warning names it, and the count says \"at most\".\n\n" + search.AfterHelp,
		Example: "  treenode fit VCPU=2,MEMORY_MB=4GiB\n  treenode fit --gpus 8\n  treenode fit -f flavors.yaml\n  openstack flavor list --all --long -f json | treenode fit -f -\n" +
			"  treenode fit -f flavors.yaml --below rack-1\n  treenode fit -f flavors.yaml --after new-rack.yaml",
		Args: cobra.ArbitraryArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			if path == "-" && after == "-" {
				return cmdutil.Usagef("--after: cannot read standard input, because -f already reads it")
			}
			flavors, err := flavorsToFit(s.Cmd, &q, path, args)
			if err != nil {
				return err
			}
			questions := make([]wire.Question, len(flavors))
			for i := range questions {
				questions[i] = flavors[i].Question
				questions[i].Below, questions[i].Project = q.Below, project
				if s.Cmd.Flags().Changed("in-one") {
					questions[i].InOne = q.InOne
				}
				if questions[i].Query != "" && questions[i].InOne == "machine" {
					questions[i].InOne = "" // Placement's rules have no machines, so the cluster counts trees
				}
			}
			change, err := search.ReadChange(s.Cmd, after)
			if err != nil {
				return err
			}
			resp, err := fitInBatches(ctx, s, change, questions)
			if err != nil {
				return err
			}
			list := make([]wire.FlavorFitting, len(resp.Fittings))
			for i, f := range resp.Fittings {
				list[i] = flavors[i].Fitting(f)
			}
			return s.Show(struct {
				wire.State
				Flavors []wire.FlavorFitting `json:"flavors"`
			}{resp.State, list}, func(out io.Writer) error {
				if err := printFittings(out, list, placesOf(questions)); err != nil {
					return err
				}
				return search.PrintWhatIfNote(out, change, after)
			})
		}),
	}
	cmdutil.AddFileFlag(cmd, &path)
	q.Add(cmd.Flags())
	search.AddProjectFlag(cmd, &project)
	search.AddAfterFlag(cmd, &after)
	return session.AddFlags(cmd)
}

// fitBatchSize is the number of queries per request. With 10,000 hosts a batch takes under a
// second, so a long list neither times out nor delays other clients.
const fitBatchSize = 50

func fitInBatches(ctx context.Context, s *session.Session, change *wire.Txn, questions []wire.Question) (wire.Fittings, error) {
	var all wire.Fittings
	for batch := range slices.Chunk(questions, fitBatchSize) {
		resp, err := s.FitAfter(ctx, change, batch...)
		if err != nil {
			return all, err
		}
		all.State = resp.State
		all.Fittings = append(all.Fittings, resp.Fittings...)
	}
	return all, nil
}

// placesOf names what the counts of questions refer to, such as machines or racks.
func placesOf(questions []wire.Question) string {
	for _, q := range questions {
		if search.PlaceNoun(q) != search.PlaceNoun(questions[0]) {
			return "places"
		}
	}
	if len(questions) == 0 {
		return "machines"
	}
	return search.PlaceNoun(questions[0]) + "s"
}

func printFittings(out io.Writer, list []wire.FlavorFitting, places string) error {
	rows := make([][]string, len(list))
	for i, f := range list {
		times := render.Number(f.Times)
		switch {
		case f.AtMost:
			times = "at most " + times
		case f.Uncounted != "":
			times = "unknown"
		case !f.Exact:
			times = "at least " + times
		}
		if f.Limit != nil {
			times += ", limited by project " + f.Limit.Project
		}
		if f.Problem != "" {
			times = "none: " + f.Problem
		}
		rows[i] = []string{f.Flavor, times, render.Number(f.Trees), render.OrDash(f.Ends)}
	}
	return render.Table(out, []string{"flavor", "fit", "in " + places, "ends first"}, rows)
}

// flavorsToFit returns the flavors in the file, or the single one on the command line.
func flavorsToFit(cmd *cobra.Command, q *search.Flags, path string, args []string) ([]flavorfile.Flavor, error) {
	hasQuery := len(args) > 0 || q.Groups != nil || q.AsksForGPUs()
	switch {
	case path == "" && !hasQuery:
		return nil, cmdutil.Usagef("give amounts, such as VCPU=2,MEMORY_MB=4GiB, or a flavors file with -f")
	case path == "":
		one, err := q.Question(args)
		return []flavorfile.Flavor{{Name: strings.Join(slices.Concat(args, q.Groups, q.Words()), " "), Question: one}}, err
	case hasQuery || q.Traits != nil || q.Members != nil || q.Roots != nil || q.Subtrees != nil || q.InTree != "" || q.Isolate:
		return nil, cmdutil.Usagef("--file: a flavors file can only be combined with --below and --in-one")
	}
	return flavorfile.Read(cmd, path)
}
