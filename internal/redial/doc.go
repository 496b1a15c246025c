// Package redial connects to hosts by name even while the name server is slow or fails.
//
// A [Dialer] remembers where each name last led. The name server still has the last word: every dial asks it, and
// a connection to a remembered address is closed as soon as the name turns out to lead elsewhere. Until then, another
// server may have that address, so the caller must check who responds.
//
// A look-up takes as long as the system's resolver allows, even if its dial ends sooner. The next dial uses the result.
// Only the expansion of one name into several peers, in package roster, needs a response within a second.
//
// A private or fresh Dialer waits for a silent name server, and Unresolved is false, if another has resolved the name before.
//
// Nothing is stored on disk: a new process needs its name server.
package redial
