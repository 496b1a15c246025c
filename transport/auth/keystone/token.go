package keystone

import (
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/treenode/treenode/transport/auth"
)

// token is the result of validating a token with Keystone. It is immutable.
type token struct {
	identity auth.Identity
	expires  time.Time
	// restricted is true if the token is valid only for requests that match rules.
	restricted bool
	rules      []accessRule
}

// tokenResponse is the part of Keystone's token response that this package uses.
type tokenResponse struct {
	Token *struct {
		Expires string          `json:"expires_at"`
		User    *entityRef      `json:"user"`
		Project *entityRef      `json:"project"`
		Domain  *entityRef      `json:"domain"`
		System  map[string]bool `json:"system"`
		// AdminProject is absent if Keystone has no admin project configured.
		AdminProject *bool `json:"is_admin_project"`
		Roles        []struct {
			Name string `json:"name"`
		} `json:"roles"`
		ApplicationCredential *struct {
			AccessRules *[]struct {
				Service string `json:"service"`
				Method  string `json:"method"`
				Path    string `json:"path"`
			} `json:"access_rules"`
		} `json:"application_credential"`
	} `json:"token"`
}

type entityRef struct {
	ID     string     `json:"id"`
	Domain *entityRef `json:"domain"`
}

func (o *entityRef) id() string {
	if o == nil {
		return ""
	}
	return o.ID
}

func (o *entityRef) domain() string {
	if o == nil {
		return ""
	}
	return o.Domain.id()
}

// decodeToken parses the body of a Keystone token response.
func decodeToken(body []byte) (*token, error) {
	var resp tokenResponse
	if err := json.Unmarshal(body, &resp); err != nil {
		return nil, errors.New("invalid JSON")
	}
	if resp.Token == nil || resp.Token.User.id() == "" {
		return nil, errors.New("the token's data names no user")
	}
	expires, err := time.Parse(time.RFC3339, resp.Token.Expires)
	if err != nil {
		return nil, errors.New("the token's data has no valid expires_at")
	}
	t := &token{expires: expires, identity: auth.Identity{
		User: resp.Token.User.id(), Project: resp.Token.Project.id(),
		Domain: resp.Token.Domain.id(), System: resp.Token.System["all"], Method: "keystone", Expires: expires,
	}}
	t.identity = t.identity.With(auth.UserDomain, resp.Token.User.domain()).With(auth.ProjectDomain, resp.Token.Project.domain())
	if isAdmin := resp.Token.AdminProject; isAdmin != nil && !*isAdmin {
		t.identity = t.identity.With(auth.AdminProject, "False")
	}
	for _, r := range resp.Token.Roles {
		t.identity.Roles = append(t.identity.Roles, r.Name)
	}
	credential := resp.Token.ApplicationCredential
	if credential == nil || credential.AccessRules == nil {
		return t, nil
	}
	t.restricted = true
	if len(*credential.AccessRules) > maxAccessRules {
		return nil, errors.New("the token has too many access rules")
	}
	for _, r := range *credential.AccessRules {
		if len(r.Path) > maxAccessPathBytes {
			return nil, errors.New("an access rule's path is too long")
		}
		path, err := pathPattern(r.Path)
		if err != nil {
			return nil, errors.New("an access rule's path is invalid")
		}
		t.rules = append(t.rules, accessRule{r.Service, r.Method, path})
	}
	return t, nil
}

func (t *token) hasAnyRole(roles []string) bool {
	return slices.ContainsFunc(roles, func(role string) bool { return slices.Contains(t.identity.Roles, role) })
}

func (t *token) permits(r *http.Request, service string) bool {
	return !t.restricted || slices.ContainsFunc(t.rules, func(a accessRule) bool { return a.permits(r, service) })
}
