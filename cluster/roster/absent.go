package roster

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// maxVoterLag is how many entries a voter may be behind and still count as
// available. It catches up on that many in about a second.
const maxVoterLag = 10_000

// Absent queries the voters among servers and returns those that cannot take part
// in a decision now, each with the reason: it is unreachable, is not yet cleared to
// vote, or lags too far behind index last.
func (r *Roster) Absent(ctx context.Context, servers []raft.Server, last uint64) map[raft.ServerID]string {
	voters := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	absent := map[raft.ServerID]string{}
	for i, g := range r.helloEach(ctx, voters) {
		switch s := voters[i]; {
		case r.IsSelf(s):
		case g.err != nil:
			absent[s.ID] = g.err.Error()
		case g.RaftID != string(s.ID):
			absent[s.ID] = "a different server, " + g.RaftID + ", responds at its address"
		case g.NeedsClearance:
			absent[s.ID] = "it does not vote yet"
		case g.Last+maxVoterLag < last:
			absent[s.ID] = fmt.Sprintf("it is %d entries behind", last-g.Last)
		}
	}
	return absent
}
