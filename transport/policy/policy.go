package policy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/treenode/treenode/transport/auth"
)

// Mode tells which rules hold where no file overrides them.
type Mode string

// The modes.
const (
	// Secure: admin or service may do all but two things: Placement's reshape is
	// the service's, and changing the cluster is the admin's. A reader may see the
	// usages of their own project; one of the whole deployment all that the native
	// API shows.
	Secure Mode = "secure"
	// Legacy: what secure allows, and everything for the role admin. A file that
	// names service_api and the like means them so, too.
	Legacy Mode = "legacy"
	// Open: any authenticated user may do anything but WriteCluster,
	// WriteGenerations and WriteStandardNames.
	Open Mode = "open"
)

// Policy decides who may do what. It is safe for concurrent use.
type Policy struct {
	defaults defaults
	files    Files
	held     atomic.Pointer[held] // nil allows nothing
	looks    looks
}

// held is what holds at one time. It is immutable.
type held struct {
	rules   rules
	unknown []string
	// undefined are those that others name in vain.
	undefined []string
}

// New makes the policy of a mode. The file, which may be nil, is YAML that maps
// rule names to expressions and overrides single rules. Names that the APIs have
// no rule for are no error: existing files define names of their own, and rules
// of other releases; see Unknown. The error names the line and the rule that can't be
// read.
func New(mode Mode, file []byte) (*Policy, error) {
	p := &Policy{defaults: defaults{mode: mode}}
	h, err := hold(p.defaults, []text{{content: file}})
	p.held.Store(h)
	return p, err
}

// defaults selects the rules that hold unless a file overrides them.
type defaults struct {
	mode     Mode
	keystone bool
}

// rules returns their expressions by name.
func (d defaults) rules() (map[string]string, error) {
	texts, named := actions(), aliases
	if d.keystone {
		maps.Copy(texts, keystoneActions)
	}
	switch d.mode {
	case Secure, "":
	case Legacy:
		named = loosened()
	case Open:
		for name := range texts {
			if name != WriteCluster && name != WriteGenerations && name != WriteStandardNames {
				texts[name] = "@"
			}
		}
	default:
		return nil, fmt.Errorf("policy-mode: %q is not one of secure, legacy, open", d.mode)
	}
	maps.Copy(texts, named)
	return texts, nil
}

// hold makes the rules of a mode and of files, of which a later one counts more.
func hold(d defaults, files []text) (*held, error) {
	texts, err := d.rules()
	if err != nil {
		return nil, err
	}
	h := &held{rules: make(rules, len(texts))}
	for _, file := range files {
		given, err := file.rules()
		if err != nil {
			return nil, err
		}
		for _, one := range given {
			if _, known := texts[one.name]; !known && isAction(one.name) && h.rules[one.name] == nil {
				h.unknown = append(h.unknown, one.name)
			}
			h.rules[one.name] = one.check
		}
	}
	slices.Sort(h.unknown)
	defer h.findUndefined()
	for name, text := range texts {
		if h.rules[name] != nil {
			continue
		}
		if h.rules[name], err = parseCheck(text); err != nil {
			return nil, fmt.Errorf("policy rule %s: %w", name, err)
		}
	}
	return h, nil
}

// findUndefined lists the rules that others name and nobody defines.
func (h *held) findUndefined() {
	if h.rules["default"] != nil {
		return // it stands in for them
	}
	var look func(check)
	look = func(c check) {
		switch c := c.(type) {
		case rule:
			if h.rules[string(c)] == nil && !slices.Contains(h.undefined, string(c)) {
				h.undefined = append(h.undefined, string(c))
			}
		case negation:
			look(c.check)
		case anyOf:
			for _, one := range c {
				look(one)
			}
		case allOf:
			for _, one := range c {
				look(one)
			}
		}
	}
	for _, c := range h.rules {
		look(c)
	}
	slices.Sort(h.undefined)
}

// Undefined lists the rules that the files' rules name and that are defined nowhere. Whoever
// needs one of them is refused.
func (p *Policy) Undefined() []string {
	if h := p.held.Load(); h != nil {
		return slices.Clone(h.undefined)
	}
	return nil
}

// Default is the policy of mode Secure.
func Default() *Policy {
	p, err := New(Secure, nil)
	if err != nil { // a test reads the rules
		return &Policy{} // which allows nothing
	}
	return p
}

// Unknown lists the files' rules that look like rules of an API and are none: of
// another release, or misspelt. They have no effect of their own.
func (p *Policy) Unknown() []string {
	if h := p.held.Load(); h != nil {
		return slices.Clone(h.unknown)
	}
	return nil
}

// Allows reports whether the identity may act. The target of an action is the
// caller's own project and user, but for PlacementUsages, which is about the
// project given.
func (p *Policy) Allows(action string, id auth.Identity, project string) bool {
	if id.Domain != "" || action == WriteHolds && (id.Project == "" || id.User == "") {
		return false
	}
	if id.System && !strings.HasPrefix(action, "treenode:") { // Placement's rules are of project scope
		return false
	}
	t := target{project: id.Project, user: id.User, hasUser: true}
	if action == PlacementUsages {
		t = target{project: project}
	}
	h := p.held.Load()
	return h != nil && rule(action).allows(h.rules, id, t, 0)
}
