// Package machinemark says which machine a provider is on. It defines the traits that mark a provider as one machine,
// as one of Nova's hosts or as shared between machines, and the resource classes that need no machine.
package machinemark
