package setup

// inviteCase names what an invitation does for its machine.
type inviteCase string

const (
	// caseFound: the node creates the cluster with the other nodes of "treenode init".
	caseFound inviteCase = "found"
	// caseRestore: the node starts a new cluster from an archive.
	caseRestore inviteCase = "restore"
	// caseRenewOffline: no cluster answers, so a known machine gets only what the record has.
	caseRenewOffline inviteCase = "renew offline"
	// caseAwaitCluster: no cluster answers, and a new machine needs tokens from it.
	caseAwaitCluster inviteCase = "await the cluster"
	// caseRenewNode: the node keeps its membership and, if the cluster accepts it, its agent's token.
	caseRenewNode inviteCase = "renew a node"
	// caseRenewAgent: the machine keeps its agent's token, if the cluster accepts it.
	caseRenewAgent inviteCase = "renew an agent"
	// caseReadmitNode: the record has the node and the cluster does not, for example after a restore.
	caseReadmitNode inviteCase = "readmit a node"
	// caseAdoptNode: another copy of the CA directory has invited the node, so this one lacks its token.
	caseAdoptNode inviteCase = "adopt a node"
	// caseAddNode: the machine becomes a node.
	caseAddNode inviteCase = "add a node"
	// caseReplaceNode: the machine becomes a node in place of a lost one.
	caseReplaceNode inviteCase = "replace a node"
	// caseAddAgent: a new machine runs only an agent.
	caseAddAgent inviteCase = "add an agent"
)

// inviteFacts holds all that decides the case of an invitation.
type inviteFacts struct {
	wasNode   bool // the record lists the machine as a node, after it has learned the members
	isNode    bool // wasNode, or the request makes the machine a node
	isMember  bool // the cluster lists the machine as a member
	hasToken  bool // the record has a token for the machine's agent
	replaces  bool // the request names a node to replace
	restores  bool // the request has an archive
	mayFound  bool // the record has founding credentials that have not expired
	answered  bool // a node of the cluster has responded
	hasLeader bool // a leader has confirmed the members
	waited    bool // the request has already waited for the cluster
}

func (f inviteFacts) addsNode() bool { return f.isNode && !f.wasNode }

// classify returns the case of an invitation.
func classify(f inviteFacts) inviteCase {
	if f.restores {
		return caseRestore
	}
	knownAgent := !f.isNode && f.hasToken
	if !f.answered {
		switch {
		case f.wasNode && f.mayFound:
			return caseFound
		case f.wasNode, knownAgent:
			return caseRenewOffline
		case !f.waited:
			return caseAwaitCluster
		}
	}
	knownNode := f.wasNode && f.hasToken
	switch {
	case knownAgent:
		return caseRenewAgent
	case !f.isNode:
		return caseAddAgent
	case knownNode && f.hasLeader && !f.isMember:
		return caseReadmitNode
	case knownNode:
		return caseRenewNode
	case f.replaces:
		return caseReplaceNode
	case f.wasNode:
		return caseAdoptNode
	}
	return caseAddNode
}
