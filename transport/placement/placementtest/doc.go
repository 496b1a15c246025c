// Package placementtest supports tests of the Placement API. It reads case files,
// and normalises responses so that they can be compared with another server's. It
// is for tests only.
// This package is not meant for use outside treenode: programs use package client.
package placementtest
