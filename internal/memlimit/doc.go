// Package memlimit sizes caches and budgets by the memory that the process may use, and says when it is short.
//
// Share follows the runtime's soft memory limit, which "treenode serve" derives from the machine and the cgroup
// before it starts a node. Without such a limit, everything has its full size.
package memlimit
