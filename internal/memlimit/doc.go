// Package memlimit sizes caches and budgets by the memory that the process may use, and says when it is short.
//
// Share follows the runtime's soft memory limit, which "treenode serve" derives from the machine and the cgroup
// before it starts a node, and again every second. Without such a limit, everything has its full size.
//
// Caches follow a changed limit. The budgets for requests in progress keep the size that they got at the start.
package memlimit
