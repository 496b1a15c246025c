// Package machinemark defines the traits that mark a provider as one machine, or as one of Nova's hosts, and the
// resource classes that need no machine.
//
// It looks at one provider only. Which of several nested marks counts, and what an unmarked provider
// belongs to, is up to the caller.
package machinemark
