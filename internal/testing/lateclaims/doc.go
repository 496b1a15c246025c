// Package lateclaims checks that a rejected claim is never made. It is test code, which the simulation and the fault
// campaign share.
//
// Real clients compete for a small pool, each call with a consumer of its own. Their network holds some attempts back,
// and delivers them up to three seconds later, often after the call has ended. A consumer must never appear if its call
// was rejected or not applied.
package lateclaims
