// Package guard is the privileged part of "treenode enforce". It puts jobs into systemd scopes, and attaches the
// device filters with which the kernel refuses GPUs. Package enforce has the unprivileged parts.
//
// The gate is a filter on the root cgroup that refuses GPUs to people. A job's filter is on the job's scope, takes
// the gate's place there, and refuses all GPUs but the job's to everybody. A filter lives as long as its cgroup, and
// all that the guard knows of a scope is in that unit's description. So the guard keeps no state, and running jobs
// do not depend on it.
//
// The guard serves only the owner of its socket, which is the agent. It believes the agent about claims, but checks
// processes itself: it moves only a process that is entirely the given user's, into that user's slice. It starts no
// process, and kills only those in scopes that it has confined.
package guard
