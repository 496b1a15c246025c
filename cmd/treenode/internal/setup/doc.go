// Package setup creates a secure cluster: it is the logic of "treenode init", "invite"
// and "join".
//
// A [Cluster] lives on the administrator's machine and holds the CA keys. It learns the
// members from the running cluster, if that responds, and issues an
// [Invitation] for each machine, which holds that machine's secrets and no CA key. An
// [Installation] checks an invitation against the machine, writes its files and starts
// the node and the agent. If one of those steps fails, it restores what was there.
//
// # Known limits
//
// A second founding accepts the first tokens in two cases. In one, all founders are reinstalled before the tokens
// expire, or get their first invitations again within a day. In the other, all founders lose their data but keep their
// options, and none has finished a join or an upgrade since the founding.
//
// A founding invitation joins the cluster if that exists, and is refused if only nodes that it does not name respond.
// If all nodes are off, a reinstalled machine can't notice the cluster. A node that is removed within a minute of
// joining may still be invited as a node.
//
// If the certificates have expired, and the CA directory does not list one of the nodes, a listed node must be renewed
// first. The missing one is then invited with --node, which only renews its certificates while there is no leader.
//
// After a restore, a machine that cluster.json lists as a node is still invited as one, even if it has been removed since.
// "invite NAME --revoke" drops it from the file.
//
// join can't compare the founders' hardware with the known hosts, since there is no cluster to ask yet. With --dir and
// without --foreground it starts no agent, so it only warns of hardware that is known under another name.
//
// Apart from the second founding above, nodes that have all lost their data but not their options wait, and ask for a
// restore. They do so even if they get their first invitations again.
package setup
