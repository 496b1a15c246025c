// Package joblist finds jobs for "treenode jobs", "wait", "cancel" and the page.
//
// A submitted job has a record from the start. A job of "treenode run" has one only at its end.
// Jobs without a record are found in the claims, the queue and the expired claims, in that order.
package joblist
