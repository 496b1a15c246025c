package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/session"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

// maxNormalLag is how many entries a healthy member may lag, because they are still in flight.
const maxNormalLag = 1000

// NewCluster returns the "cluster" command.
func NewCluster() *cobra.Command {
	return session.AddFlags(cmdutil.Group(&cobra.Command{
		Use:     "cluster",
		Short:   "Inspect the cluster and manage its members",
		Example: "  treenode cluster status\n  treenode cluster remove n3",
	}, clusterStatus(), clusterMembers(), clusterAdd(), clusterRemove(), clusterTransfer(), clusterToken(), clusterDigest(), clusterLogLevel(), clusterTestWebhook()))
}

func clusterStatus() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the leader and the health of every member",
		Long: "Show the leader, and for each member whether it is down, lagging or failing, and why. The command queries one " +
			"node, which queries the others.",
		Example: "  treenode cluster status\n  treenode cluster status --endpoint 10.0.0.2:8778 -o json",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			// A node that is down or has not joined knows only its own problem, not the members.
			// Use it only if no other endpoint knows more.
			all := queryEndpoints(ctx, s, s.CurrentAddresses())
			pinnedCtx, members, membersErr := fetchMembers(ctx, s, all)
			c, err := s.Cluster(pinnedCtx)
			if err != nil {
				return err
			}
			c.Members, c.Findings = members.Members, members.Findings
			return s.Show(c, func(out io.Writer) error {
				pairs := [][]string{
					{"cluster", c.ClusterID}, {"node", c.NodeID}, {"state", c.State}, {"leader", render.OrDash(c.LeaderID)}, {"leader's api", render.OrDash(c.LeaderAPI)},
					{"term", render.Number(c.Term)}, {"commit", render.Number(c.Commit)}, {"applied", render.Number(c.Applied)},
				}
				if c.Trouble != "" {
					pairs = append(pairs, []string{"trouble", c.Trouble}, []string{"failures in a row", render.Number(uint64(max(0, c.Failures)))})
				}
				for _, o := range c.OtherClusters {
					pairs = append(pairs, []string{"other cluster", o.ClusterID + " at " + o.Peer + ", which --join names; this node's cluster runs " +
						"independently"})
				}
				if e := c.Encryption; e != nil {
					pairs = append(pairs, []string{"encrypts with", render.OrDash(e.Active)}, []string{"keys in use", render.OrDash(strings.Join(e.InUse, ", "))})
					if e.Plain {
						pairs = append(pairs, []string{"", "some data is not encrypted"})
					}
				}
				if membersErr != nil {
					pairs = append(pairs, []string{"members", "unknown: " + membersErr.Error()})
				}
				if err := render.Pairs(out, pairs); err != nil || membersErr != nil {
					return err
				}
				if _, err := io.WriteString(out, "\n"); err != nil {
					return err
				}
				var rows [][]string
				for _, m := range c.Members {
					rows = append(rows, []string{m.ID, roleOf(m), render.OrDash(m.Version), conditionOf(m, members.Commit, members.Findings...)})
				}
				if err := render.Table(out, []string{"member", "role", "version", "condition"}, rows); err != nil {
					return err
				}
				return printFailureCount(out, members.Findings)
			})
		}),
	}
}

// printFailureCount refers to "treenode doctor" if any check failed.
func printFailureCount(out io.Writer, all []wire.Finding) error {
	failed := 0
	for _, f := range all {
		if f.Verdict == verdictFail {
			failed++
		}
	}
	if failed == 0 {
		return nil
	}
	_, err := fmt.Fprintf(out, "\n%d of %d checks failed. For details, run: %s\n", failed, len(all), render.Hint(out, "treenode doctor"))
	return err
}

func roleOf(m wire.Member) string {
	if m.Leader {
		return "leader"
	}
	return m.Role
}

// conditionOf summarizes a member's problems, worst first, including failed checks in findings.
func conditionOf(m wire.Member, commit uint64, findings ...wire.Finding) string {
	var problems []string
	if !m.Healthy {
		problems = append(problems, "no answer from "+m.Peer+": "+m.Error)
		if m.Demoted || m.Replaced != nil {
			problems = append(problems, diagnosis.Demotion(m))
		}
	}
	if m.Trouble != "" {
		problems = append(problems, m.Trouble)
	}
	if m.Unready != "" {
		problems = append(problems, m.Unready)
	}
	if m.Healthy && m.Applied+maxNormalLag < commit {
		problems = append(problems, render.Number(commit-m.Applied)+" entries behind")
	}
	for _, f := range findings {
		reported := f.Check == "certificate" && m.Trouble != ""
		if f.About == m.ID && f.Verdict == verdictFail && f.Check != "member" && !reported {
			problems = append(problems, f.Check+": "+f.Found)
		}
	}
	if len(problems) == 0 {
		return "ok"
	}
	return strings.Join(problems, "; ")
}

func clusterMembers() *cobra.Command {
	return &cobra.Command{
		Use:     "members",
		Short:   "List the members and their health",
		Example: "  treenode cluster members",
		Args:    cobra.NoArgs,
		RunE: session.Run(func(ctx context.Context, s *session.Session, _ []string) error {
			c, err := s.Members(ctx)
			if err != nil {
				return err
			}
			return s.Show(c, func(out io.Writer) error {
				var rows [][]string
				for _, m := range c.Members {
					role, health := m.Role, cmp.Or(m.Unready, "healthy")
					if m.Leader {
						role = "leader"
					}
					if !m.Healthy {
						health = "no answer"
						if m.Error != "" {
							health += ": " + m.Error
						}
						if m.Demoted || m.Replaced != nil {
							health += "; " + diagnosis.Demotion(m)
						}
					}
					rows = append(rows, []string{m.ID, role, render.Number(m.Applied), render.OrDash(m.API), m.Peer, m.RaftID, render.OrDash(m.Version), health})
				}
				return render.Table(out, []string{"id", "role", "applied", "api", "peer", "raft id", "version", "health"}, rows, "peer", "raft id")
			})
		}),
	}
}

func clusterAdd() *cobra.Command {
	var m wire.AddMember
	cmd := &cobra.Command{
		Use:   "add RAFT-ID PEER",
		Short: "Add a node to the cluster",
		Long: "Add a node to the cluster. It starts as a non-voter, and becomes a voter once it has caught up. RAFT-ID is " +
			"node@instance, as \"treenode inspect\" shows it; PEER is the host:port of its peer port. Nodes started with " +
			"--join add themselves.",
		Example: "  treenode cluster add n4@0190d5b0 10.0.0.4:8779\n  treenode cluster add n4@0190d5b0 10.0.0.4:8779 --nonvoter",
		Args:    cobra.ExactArgs(2),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			m.RaftID, m.Peer = args[0], args[1]
			return showDone(s, s.AddMember(ctx, m), "added %s", args[0])
		}),
	}
	cmd.Flags().BoolVar(&m.NonVoter, "nonvoter", false, "keep it a non-voter")
	return cmd
}

func clusterTransfer() *cobra.Command {
	return &cobra.Command{
		Use:     "transfer [ID]",
		Short:   "Transfer leadership to another member",
		Example: "  treenode cluster transfer\n  treenode cluster transfer n2",
		Args:    cobra.MaximumNArgs(1),
		RunE: session.Run(func(ctx context.Context, s *session.Session, args []string) error {
			to := ""
			if len(args) == 1 {
				to = args[0]
			}
			return showDone(s, s.TransferLeadership(ctx, to), "transferred leadership")
		}),
	}
}

// showDone prints a confirmation of a cluster change, or returns err.
func showDone(s *session.Session, err error, format string, args ...any) error {
	if err != nil {
		return err
	}
	text := fmt.Sprintf(format, args...)
	return s.Show(struct {
		Done string `json:"done"`
	}{text}, func(out io.Writer) error { return render.Names(out, []string{text}) })
}
