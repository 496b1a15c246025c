// Package login reads and writes the login that "treenode login" stores: a cluster's
// endpoints, its CA and a user's token.
//
// A program uses the login of the user who runs it like this:
//
//	c, err := login.Connect(nil)
//
// [Connect] prefers endpoints, a token and a CA from the environment. [NewClient] uses only the login,
// and fails if the environment names another cluster.
//
// A login has two encodings. [Login.Line] is one line of text that an administrator
// sends to a user. [Login.Save] writes a file that only its owner can read. Both
// contain the token.
//
// A user may be logged in to several clusters. [Load] returns the latest login, and [LoadAll] all.
package login
