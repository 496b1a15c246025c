package setup

import (
	"slices"
	"strings"
	"testing"
)

// factsOf returns the facts that a list of words names. "leader" implies "answered", and "recorded" "node".
func factsOf(words string) inviteFacts {
	has := func(word string) bool { return slices.Contains(strings.Fields(words), word) }
	return inviteFacts{
		wasNode: has("recorded"), isNode: has("node") || has("recorded"), isMember: has("member"), hasToken: has("token"), replaces: has("replaces"),
		mayFound: has("founding"), answered: has("answered") || has("leader"), hasLeader: has("leader"), waited: has("waited"),
		restores: has("archive"),
	}
}

func TestClassifyInvitation(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, facts string
		want        inviteCase
	}{
		{"a node of init", "recorded token founding", caseFound},
		{"a node of init, once the cluster runs", "recorded token founding leader member", caseRenewNode},
		{"a node of init, while the cluster has no leader", "recorded token founding answered", caseRenewNode},
		{"a further node, before the cluster runs", "node founding", caseAwaitCluster},
		{"an agent, before the cluster runs", "founding", caseAwaitCluster},

		{"a node in an outage", "recorded token", caseRenewOffline},
		{"another copy's node in an outage", "recorded", caseRenewOffline},
		{"an agent in an outage", "token", caseRenewOffline},
		{"an agent in an outage, with founding credentials", "token founding", caseRenewOffline},
		{"an agent becomes a node in an outage", "node token", caseAwaitCluster},
		{"a replacement in an outage", "node replaces", caseAwaitCluster},
		{"a new node after the wait", "node founding waited", caseAddNode},
		{"a new agent after the wait", "waited", caseAddAgent},

		{"an archive", "recorded token archive", caseRestore},
		{"an archive, with a copy from before the founding", "recorded token founding archive", caseRestore},
		{"an archive, on a new node", "node archive", caseRestore},

		{"a member", "recorded token leader member", caseRenewNode},
		{"another copy's member", "recorded leader member", caseAdoptNode},
		{"a node that a restored cluster lacks", "recorded token leader", caseReadmitNode},
		{"a node that a member without a leader does not list", "recorded token answered", caseRenewNode},
		{"a new node", "node leader", caseAddNode},
		{"a new node without a leader", "node answered", caseAddNode},
		{"an agent becomes a node", "node token leader", caseAddNode},
		{"a replacement", "node replaces leader", caseReplaceNode},
		{"an agent becomes a replacement", "node token replaces leader", caseReplaceNode},
		{"a replacement, repeated before it has joined", "recorded token replaces leader", caseReadmitNode},
		{"a new agent", "leader", caseAddAgent},
		{"a known agent", "token leader", caseRenewAgent},
	} {
		if got := classify(factsOf(test.facts)); got != test.want {
			t.Errorf("%s (%s): got %q, want %q", test.name, test.facts, got, test.want)
		}
	}
}
