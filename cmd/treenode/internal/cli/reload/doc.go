// Package reload keeps credentials up to date for commands that run for long, such as jobs and the agent.
package reload
