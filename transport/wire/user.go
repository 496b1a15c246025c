package wire

import "time"

// DefaultTokenName is the name of a user's token unless another one is given.
const DefaultTokenName = "default"

// User is a person, a CI job or a host's agent whose tokens the cluster stores.
type User struct {
	Name    string   `json:"name"`
	Project string   `json:"project,omitempty"`
	Roles   []string `json:"roles"`
	// System is set if the roles apply to the whole deployment. The user then has no project.
	System bool `json:"system,omitempty"`
	// Host is set for an agent, whose credential covers only that host.
	Host      string      `json:"host,omitempty"`
	CreatedAt time.Time   `json:"created_at"`
	Tokens    []UserToken `json:"tokens"`
}

// UserToken describes a token. Neither the token nor its hash is ever returned.
type UserToken struct {
	Name     string    `json:"name"`
	IssuedAt time.Time `json:"issued_at"`
}

// Users lists the stored users, sorted by name.
type Users struct {
	State
	Users []User `json:"users"`
}

// AddUser is a request to store a new user with one token. The agent of a host has the name
// "agent:HOST", the single role "agent" and no project.
type AddUser struct {
	Name string `json:"name"`
	// Project defaults to "default", unless System is set.
	Project string `json:"project,omitempty"`
	System  bool   `json:"system,omitempty"`
	// Roles defaults to "user".
	Roles []string `json:"roles,omitempty"`
	// TokenName defaults to DefaultTokenName.
	TokenName string `json:"token_name,omitempty"`
	// TokenSHA256 is the hash, in hexadecimal, of a random token that starts with "tnu_".
	TokenSHA256 string `json:"token_sha256"`
}

// UpdateUser is a request to change a user. Empty fields stay as they are.
type UpdateUser struct {
	Project string   `json:"project,omitempty"`
	Roles   []string `json:"roles,omitempty"`
}

// PutUserToken is a request to add a token to a user, or to replace the token of the same name.
type PutUserToken struct {
	TokenSHA256 string `json:"token_sha256"`
}

// Identity is who the server takes the caller for.
type Identity struct {
	User    string   `json:"user"`
	Project string   `json:"project,omitempty"`
	Roles   []string `json:"roles"`
	// Host is set if the credential covers only that host.
	Host string `json:"host,omitempty"`
	// Method is noauth2, keystone, token, stored token or certificate.
	Method string `json:"method"`
}
