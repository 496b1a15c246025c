// Package setupcmd implements the commands that set up and maintain a cluster's machines: init, invite, join,
// upgrade, leave and enforce. It also has login, and the hidden command guard, which enforce runs as a service.
package setupcmd
