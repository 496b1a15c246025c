package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/treenode/treenode/internal/reloader"
	"github.com/treenode/treenode/internal/setting"
	"github.com/treenode/treenode/transport/auth"
)

// Mode selects the default rules, which policy files can override.
type Mode string

// The modes.
const (
	// Secure allows the roles admin and service almost everything: Placement's reshape requires
	// service, and changing the cluster requires admin. A project reader can see that project's usages.
	// A system-scoped reader can read the native API.
	Secure Mode = "secure"
	// Legacy is like Secure, but allows the role admin everything. Aliases such as service_api include
	// admin, also when a policy file refers to them.
	Legacy Mode = "legacy"
	// Open allows any authenticated user everything except WriteCluster, WriteGenerations,
	// WriteStandardNames, ReadUsers and WriteUsers. An agent stays restricted to its host.
	Open Mode = "open"
)

// Policy authorizes actions. It is safe for concurrent use.
type Policy struct {
	current  atomic.Pointer[ruleSet] // nil denies everything
	hasFiles bool
	reloader reloader.Reloader
}

// ruleSet is an immutable, compiled version of the policy.
type ruleSet struct {
	rules   rules
	unknown []string
	// undefined lists rules that are referenced but not defined.
	undefined []string
}

// New returns the policy for mode. The optional file is YAML that maps rule names to expressions, and
// overrides individual rules. Unrecognized names are not an error, because existing files define helper
// rules and rules of other releases; see Unknown. A parse error names the line and the rule.
func New(mode Mode, file []byte) (*Policy, error) {
	p := &Policy{}
	h, err := compile(defaults{mode: mode}, []ruleFile{{content: file}})
	p.current.Store(h)
	return p, err
}

// defaults selects the rules that apply unless a file overrides them.
type defaults struct {
	mode     Mode
	keystone bool
}

// rules returns the default expressions, by rule name.
func (d defaults) rules() (map[string]string, error) {
	texts, named := actions(), aliases
	if d.keystone {
		maps.Copy(texts, keystoneActions)
	} else {
		grantToUsers(texts)
	}
	switch d.mode {
	case Secure, "":
	case Legacy:
		named = legacyAliases()
	case Open:
		for name := range texts {
			switch name {
			case WriteCluster, WriteGenerations, WriteStandardNames, ReadUsers, WriteUsers, OwnHost:
			case WriteOwnClaims, ReadOwnHistory, ReadHours: // they follow wider rules, which a file may restrict
			default:
				texts[name] = "@"
			}
		}
	default:
		return nil, setting.Errorf("policy-mode", "%q is not one of secure, legacy, open", d.mode)
	}
	maps.Copy(texts, named)
	return texts, nil
}

// compile builds a ruleSet from the defaults and the files. Later files take precedence.
func compile(d defaults, files []ruleFile) (*ruleSet, error) {
	exprs, err := d.rules()
	if err != nil {
		return nil, err
	}
	h := &ruleSet{rules: make(rules, len(exprs))}
	for _, file := range files {
		parsed, err := file.rules()
		if err != nil {
			return nil, err
		}
		for _, r := range parsed {
			if _, known := exprs[r.name]; !known && isAction(r.name) && h.rules[r.name] == nil {
				h.unknown = append(h.unknown, r.name)
			}
			h.rules[r.name] = r.check
		}
	}
	usedByFiles := references(slices.Collect(maps.Values(h.rules))...)
	if h.rules[systemAdminAPI] != nil && !slices.Contains(usedByFiles, systemAdminAPI) {
		h.unknown = append(h.unknown, systemAdminAPI)
	}
	slices.Sort(h.unknown)
	defer h.findUndefined()
	for name, text := range exprs {
		if h.rules[name] != nil {
			continue
		}
		h.rules[name], err = parseCheck(text)
		if err != nil {
			return nil, fmt.Errorf("policy rule %s: %w", name, err)
		}
	}
	return h, nil
}

// findUndefined sets h.undefined to the rules that are referenced but not defined.
func (h *ruleSet) findUndefined() {
	if h.rules["default"] != nil {
		return // the default rule replaces undefined ones
	}
	for _, c := range h.rules {
		for _, name := range references(c) {
			if h.rules[name] == nil && !slices.Contains(h.undefined, name) {
				h.undefined = append(h.undefined, name)
			}
		}
	}
	slices.Sort(h.undefined)
}

// references returns the names of the rules that the checks refer to directly.
func references(checks ...check) (names []string) {
	for _, c := range checks {
		switch c := c.(type) {
		case rule:
			names = append(names, string(c))
		case negation:
			names = append(names, references(c.check)...)
		case anyOf:
			names = append(names, references(c...)...)
		case allOf:
			names = append(names, references(c...)...)
		}
	}
	return names
}

// Undefined returns the rules that the files refer to but that are not defined. References to them
// evaluate to false.
func (p *Policy) Undefined() []string {
	if h := p.current.Load(); h != nil {
		return slices.Clone(h.undefined)
	}
	return nil
}

// Default returns the policy for mode Secure, without overrides.
func Default() *Policy {
	p, err := New(Secure, nil)
	if err != nil { // unreachable: tests parse the built-in rules
		return &Policy{} // denies everything
	}
	return p
}

// Unknown returns the rules in the files that are named like API actions but match none, because they
// are misspelled or belong to another release. They have no effect unless another rule refers to them.
// It also returns system_admin_api if the files define that rule but never refer to it.
func (p *Policy) Unknown() []string {
	if h := p.current.Load(); h != nil {
		return slices.Clone(h.unknown)
	}
	return nil
}

// Allows reports whether id may perform action. The action's target is the caller's own project and
// user, except for PlacementUsages, whose target is the given project.
func (p *Policy) Allows(action string, id auth.Identity, project string) bool {
	if id.Domain != "" {
		return false
	}
	needsOwner := action == WriteHolds || action == WriteOwnClaims
	if needsOwner && (id.Project == "" || id.User == "") {
		return false
	}
	if (id.Host() != "") != (action == OwnHost) {
		return false
	}
	if action == WriteOwnJobs {
		return id.Token != [32]byte{}
	}
	if !id.Revoked.IsZero() {
		return false
	}
	if id.System && !strings.HasPrefix(action, "treenode:") { // Placement's rules are project-scoped
		return false
	}
	t := target{project: id.Project, user: id.User, hasUser: true}
	if action == PlacementUsages {
		t = target{project: project}
	}
	h := p.current.Load()
	return h != nil && rule(action).allows(h.rules, id, t, 0)
}
