// Package certcmd implements the commands that create credentials: cert and token.
package certcmd
