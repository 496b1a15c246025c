// Package secret recognizes treenode's secrets by their form, to keep one that was given by mistake, such as a token
// in place of its file, out of errors, logs and the audit. Code that knows that it holds a secret must not rely on it.
//
// # Known limits
//
// A password has no form, and neither has a secret that was split or encoded again.
package secret
