// Package compat finds out which format level the cluster has reached, for the handlers that serve old members and
// clients. Package write keeps such code in files named compat_*.go, after the level that those lack.
//
// The result "not reached" is linearizable, so a retry never gets it after an earlier attempt got "reached".
package compat
