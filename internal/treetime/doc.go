// Package treetime converts the state machine's time for the packages above it. Package tree must not import time.
package treetime
