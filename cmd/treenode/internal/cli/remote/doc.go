// Package remote connects a command to a cluster. AddFlags adds the connection flags, and Connect
// makes a Conn from them, the environment, the stored login and the OpenStack settings. If the
// cluster cannot be reached, a Conn probes the nodes to find out why.
package remote
