// Package lazyregexp provides regular expressions that are compiled on first use. Use it for
// package-level variables: with regexp.MustCompile, every command would pay for all of them at
// start-up. A test in scripts/lint compiles every pattern.
package lazyregexp
