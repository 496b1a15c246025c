// Command measure takes the measurements that "treenode bench" cannot, such as
// those that kill, restart or add nodes.
//
//	go run ./scripts/measure failover       how long writes, claims and locks stop when the leader is killed or paused; needs etcd in PATH
//	go run ./scripts/measure watchers       1,000 watchers: the write rate that they follow, and their effect on others; needs etcd in PATH
//	go run ./scripts/measure distance       latency with nodes in different sites
//	go run ./scripts/measure evacuation     "drain --move" of 100 claims among 1,000 and 10,000 hosts
//	go run ./scripts/measure -providers 1000000 large
//	                                        trees of ten with two consumers per provider: memory, claims, a search,
//	                                        the cost of snapshots, a joining node, a restart; takes minutes
//	go run ./scripts/measure growth [WORD...]
//	                                        the CPU time of each feature through each interface, on several shapes at two
//	                                        sizes; only the rows whose names have all the words, such as "racks" and "page"
//
// It builds the binary first, and prints the machine with the results, since
// they depend on it.
//
// Known limits: the load generator shares the machine's CPUs with the nodes.
package main
