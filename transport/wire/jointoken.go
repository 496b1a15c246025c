package wire

import "time"

// JoinToken lets one new node join the cluster until the token expires. Its secret is returned only
// once, when the token is created.
type JoinToken struct {
	ID      string     `json:"id"`
	Node    string     `json:"node,omitempty"` // the only node ID allowed to use it; empty for any
	By      string     `json:"by,omitempty"`   // the user who created it
	Made    time.Time  `json:"made"`
	Expires time.Time  `json:"expires"`
	UsedBy  string     `json:"used_by,omitempty"` // the server that joined with it
	Used    *time.Time `json:"used,omitempty"`
}

// JoinTokens lists tokens, sorted by ID. Used and expired tokens stay listed for a week.
type JoinTokens struct {
	Tokens []JoinToken `json:"tokens"`
}

// MakeJoinToken is a request to create a join token.
type MakeJoinToken struct {
	Node        string `json:"node,omitempty"` // the only node ID allowed to use it
	LifeSeconds int64  `json:"life_seconds"`   // lifetime, from 60 seconds to 30 days
	// Token, if set, is stored instead of a random token: "tnj-", 16 random hexadecimal digits, a dash
	// and 64 more. Only with it can a repeated request return the same token.
	Token string `json:"token,omitempty"`
}

// MadeJoinToken is a newly created token. Token is the secret to start the new node with; the server
// does not store it.
type MadeJoinToken struct {
	JoinToken
	Token string `json:"token"`
}
