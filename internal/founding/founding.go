package founding

import (
	"encoding/json"

	"github.com/treenode/treenode/internal/usertoken"
)

// Credential is one user with one token.
type Credential struct {
	Name    string   `json:"name"              yaml:"name"`
	Project string   `json:"project,omitempty" yaml:"project"`
	Roles   []string `json:"roles"             yaml:"roles"`
	// Host, if set, is the only host that the credential covers. See Agent.
	Host string `json:"host,omitempty" yaml:"host"`
	// TokenHash is the result of usertoken.Hash.
	TokenHash string `json:"token_sha256" yaml:"token_sha256"`
}

// Admin returns the credential of an administrator in the project "admin".
func Admin(name, token string) Credential {
	return Credential{Name: name, Project: "admin", Roles: []string{"admin"}, TokenHash: usertoken.Hash(token)}
}

// Agent returns the credential of the agent on a host.
func Agent(host, token string) Credential {
	return Credential{Name: usertoken.AgentName(host), Roles: []string{"agent"}, Host: host, TokenHash: usertoken.Hash(token)}
}

// Marshal returns the content of a founding file.
func Marshal(all []Credential) []byte {
	text, _ := json.MarshalIndent(all, "", "  ") // strings always encode
	return append(text, '\n')
}
