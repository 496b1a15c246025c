// Command etcd-load measures three etcd members and three treenode nodes in turn on this machine, and
// prints the ratio of their results. scripts/side-by-side-etcd builds and runs it.
//
// Both sides get the same number of goroutines, the same duration, the same data directory and their
// default durability, and are driven by one process through their Go clients. Each goroutine sends its
// next request when it has the previous response. etcd's connections are spread evenly over the
// members; with -leader-only they all go to the leader, as those of treenode's client always do. Each
// round starts both sides afresh, one after the other, so that neither competes with the other's idle
// nodes. Results are medians over the rounds.
//
// In client-claims@N, etcd puts 256 bytes under a random key and treenode claims three classes on a
// random host. In client-reads@N, etcd does a linearizable range of one key and treenode reads the
// inventories of a random host.
//
// With -round-trip, -flush or -rate, calls start at random times instead, beside the leader or a
// follower. treenode gets claims of one class over plain HTTP. During the reads, a tenth as many writes
// continue. A relay delays the traffic between members, and a seccomp filter delays their flushes.
//
// Known limits: the load generator shares the machine's CPUs with the nodes. etcd's client uses one
// connection per hundred or so goroutines, as etcd's own benchmark does. An independent call is timed
// from its actual start, which may be late. The exit of a member that gets no calls goes unnoticed.
//
// This is a separate module, so that treenode does not depend on gRPC.
package main
