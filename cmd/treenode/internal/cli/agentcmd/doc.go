// Package agentcmd implements the agent command, which publishes a machine's hardware.
package agentcmd
