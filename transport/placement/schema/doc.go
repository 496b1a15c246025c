// Package schema validates requests to the Placement API. It reports the first
// problem, nearest to the root, in the wording of OpenStack's Placement service
// ("the original"), which clients expect.
// This package is not meant for use outside treenode: programs use package client.
package schema
