// Package setupcmd has the commands that set up a cluster and log in to it: init, invite,
// join and login.
package setupcmd
