// Package setup creates a secure cluster: it is the logic of "treenode init", "invite"
// and "join".
//
// A [Cluster] lives on the administrator's machine and holds the CA keys. It learns the
// members from the running cluster, if that responds, and issues an
// [Invitation] for each machine, which holds that machine's secrets and no CA key. An
// [Installation] checks an invitation against the machine, writes its files and starts
// the node and the agent. If one of those steps fails, it restores what was there.
package setup
