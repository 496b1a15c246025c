// Command measure measures on this machine what "treenode bench" can't: what needs
// nodes to be killed, restarted and joined.
//
//	go run ./scripts/measure failover    kill -9 of the leader to the next acknowledged write
//	go run ./scripts/measure handover    how long a GPU is idle between two jobs; needs etcd and etcdctl in PATH
//	go run ./scripts/measure wide        changes of 10,000 and 20,000 consumers at once, and what others wait
//	go run ./scripts/measure watchers    1,000 watchers: when all have seen a change, and what others wait
//	go run ./scripts/measure distance    nodes in different sites: what clients wait for
//	go run ./scripts/measure -providers 1000000 large
//	                                     trees of ten with two consumers a provider: memory, claims, a search,
//	                                     what snapshots cost, a node that joins, a restart; minutes
//
// It builds the binary first. A figure from one machine says little by itself;
// the machine is printed with it.
//
// Known limits: the load runs on the same machine as the nodes and takes its
// share of the processors.
package main
