package claimcmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/limittext"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// maxAffectedIDs is how many IDs one row of printAffected names.
const maxAffectedIDs = 3

// printAffected names the waiting jobs for which a change of limits makes a difference. A person's jobs of one name share
// a row if the effect is the same.
func printAffected(out io.Writer, result *wire.Result) error {
	if len(result.Affected) == 0 {
		return nil
	}
	type kind struct{ user, name, effect string }
	var kinds []kind
	ids := map[kind][]string{}
	for i := range result.Affected {
		j := &result.Affected[i]
		k := kind{j.User, j.Name, describeEffect(j)}
		if ids[k] == nil {
			kinds = append(kinds, k)
		}
		ids[k] = append(ids[k], j.ID)
	}
	rows := make([][]string, len(kinds))
	for i, k := range kinds {
		named := strings.Join(ids[k][:min(len(ids[k]), maxAffectedIDs)], " ")
		if more := len(ids[k]) - maxAffectedIDs; more > 0 {
			named += fmt.Sprintf(" and %d more", more)
		}
		rows[i] = []string{named, treeview.Printable(render.OrDash(k.user)), treeview.Printable(render.OrDash(k.name)), treeview.Printable(k.effect)}
	}
	verb := "affects"
	if result.DryRun {
		verb = "would affect"
	}
	render.Linef(out, "\nThis %s %s:", verb, phrase.Count(int64(len(result.Affected))+result.MoreAffected, "waiting job"))
	return render.Table(out, []string{"job", "user", "name", "effect"}, rows)
}

func describeEffect(j *wire.AffectedJob) string {
	l := &j.Exceeds
	switch j.Effect {
	case wire.EffectRejected:
		return "fails: " + limittext.Above(l)
	case wire.EffectBlocked:
		return "waits for a higher limit: " + limittext.Above(l)
	case wire.EffectShortened:
		return "is stopped after " + limittext.Seconds(l.Limit.Limit) + " once it runs"
	case wire.EffectDelayed:
		return fmt.Sprintf("waits until %s holds at most %d %s, instead of %d", limittext.Owner(l), l.Limit.Limit-l.More, l.ResourceClass, l.Used)
	case wire.EffectFitsAgain:
		return "no longer waits for a higher limit"
	}
	return j.Effect
}
