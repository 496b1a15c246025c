package policy

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/auth"
)

// target is the project and user that an action applies to. Rules refer to them as %(project_id)s and
// %(user_id)s.
type target struct {
	project, user string
	hasUser       bool
}

func (t target) value(name string) (string, bool) {
	switch name {
	case "project_id":
		return t.project, true
	case "user_id":
		return t.user, t.hasUser
	}
	return "", false
}

// check is one expression of the policy language.
type check interface {
	allows(defined rules, id auth.Identity, t target, depth int) bool
}

type (
	constant bool
	anyOf    []check
	allOf    []check
	negation struct{ check }
	role     template
	rule     string
	// comparison compares an attribute of the caller, or a literal, with a template.
	comparison struct {
		attribute string
		literal   bool
		value     template
	}
	// template is a string in which %(name)s is replaced by a value of the target.
	template string
)

// rules maps rule names to their parsed expressions.
type rules map[string]check

// maxRuleDepth limits the nesting of rule references.
const maxRuleDepth = 32

func (c constant) allows(rules, auth.Identity, target, int) bool { return bool(c) }

func (c anyOf) allows(defined rules, id auth.Identity, t target, depth int) bool {
	for _, operand := range c {
		if operand.allows(defined, id, t, depth) {
			return true
		}
	}
	return false
}

func (c allOf) allows(defined rules, id auth.Identity, t target, depth int) bool {
	for _, operand := range c {
		if !operand.allows(defined, id, t, depth) {
			return false
		}
	}
	return true
}

func (c negation) allows(defined rules, id auth.Identity, t target, depth int) bool {
	return !c.check.allows(defined, id, t, depth)
}

func (c role) allows(_ rules, id auth.Identity, t target, _ int) bool {
	name, ok := template(c).expand(t)
	return ok && id.HasRole(name)
}

// allows evaluates the referenced rule. An undefined rule falls back to the rule named "default", and
// denies access if there is none. A reference cycle denies access too.
func (c rule) allows(defined rules, id auth.Identity, t target, depth int) bool {
	named, ok := defined[string(c)]
	if !ok {
		named, ok = defined["default"]
	}
	return ok && depth < maxRuleDepth && named.allows(defined, id, t, depth+1)
}

func (c comparison) allows(_ rules, id auth.Identity, t target, _ int) bool {
	with, ok := c.value.expand(t)
	if !ok {
		return false
	}
	if c.literal {
		return c.attribute == with
	}
	orNone := func(text string) string {
		if text == "" {
			return "None"
		}
		return text
	}
	switch c.attribute {
	case "project_id":
		return orNone(id.Project) == with
	case "user_id":
		return orNone(id.User) == with
	case "roles":
		return slices.Contains(id.Roles, with)
	case "system_scope":
		if id.System {
			return with == "all"
		}
		return with == "None"
	case "system": // older name; unset, not "None", for other callers
		return id.System && with == "all"
	case "domain_id":
		return orNone(id.Domain) == with
	case auth.AdminProject: // true unless the token says otherwise
		return cmp.Or(id.Attribute(c.attribute), "True") == with
	case auth.ServiceRoles:
		return id.HasAttribute(c.attribute, with)
	case auth.UserDomain, auth.ProjectDomain, auth.ServiceUser, auth.ServiceUserDomain, auth.ServiceProject, auth.ServiceProjectDomain:
		return orNone(id.Attribute(c.attribute)) == with
	}
	return false
}

var placeholder = lazyregexp.New(`%\(([^)]*)\)s`)

// expand substitutes the target's values. It returns false if the target lacks one of them.
func (text template) expand(t target) (string, bool) {
	if !strings.Contains(string(text), "%(") {
		return string(text), true // the common case
	}
	known := true
	filled := placeholder.ReplaceAllStringFunc(string(text), func(name string) string {
		value, ok := t.value(placeholder.FindStringSubmatch(name)[1])
		known = known && ok
		return value
	})
	return filled, known
}

// readCheck parses a rule decoded from YAML: either an expression, or the legacy list syntax, in which
// the outer list means OR and inner lists mean AND. An empty list, like an empty string, allows
// everyone.
func readCheck(value any) (check, error) {
	switch value := value.(type) {
	case string:
		return parseCheck(value)
	case []any:
		if len(value) == 0 {
			return constant(true), nil
		}
		list := anyOf{}
		for _, entry := range value {
			checks, ok := entry.([]any)
			if !ok {
				checks = []any{entry}
			}
			all := allOf{}
			for _, item := range checks {
				text, ok := item.(string)
				if !ok {
					return nil, fmt.Errorf("%v is not a valid policy check", item)
				}
				c, err := parseCheck(text)
				if err != nil {
					return nil, err
				}
				all = append(all, c)
			}
			if len(all) > 0 {
				list = append(list, all)
			}
		}
		return list, nil
	}
	return nil, fmt.Errorf("the rule must be a string or a list, not %v; use \"@\" to allow everyone or \"!\" to allow no one", value)
}

var policyToken = lazyregexp.New(`\s*(\(|\)|(?:[^\s()%]|%\([^\s()]+\)s)+)`)

// parseCheck parses an expression made of @, !, kind:value, not, and, or, and parentheses. An empty
// string allows everyone.
func parseCheck(text string) (check, error) {
	if strings.TrimSpace(text) == "" {
		return constant(true), nil
	}
	p := &checkParser{}
	rest := text
	for strings.TrimSpace(rest) != "" {
		m := policyToken.FindStringSubmatchIndex(rest)
		if m == nil || m[0] != 0 {
			return nil, fmt.Errorf("%q: syntax error at %q", text, rest)
		}
		p.tokens = append(p.tokens, rest[m[2]:m[3]])
		rest = rest[m[1]:]
	}
	c, err := p.parseOr()
	if err == nil && len(p.tokens) > 0 {
		err = fmt.Errorf("unexpected %q", p.tokens[0])
	}
	if err != nil {
		return nil, fmt.Errorf("%q: %w", text, err)
	}
	return c, nil
}

type checkParser struct {
	tokens []string
	depth  int
}

func (p *checkParser) accept(token string) bool {
	if len(p.tokens) > 0 && strings.EqualFold(p.tokens[0], token) {
		p.tokens = p.tokens[1:]
		return true
	}
	return false
}

func (p *checkParser) parseOr() (check, error) {
	first, err := p.parseAnd()
	if err != nil {
		return nil, err
	}
	list := anyOf{first}
	for p.accept("or") {
		next, err := p.parseAnd()
		if err != nil {
			return nil, err
		}
		list = append(list, next)
	}
	return list, nil
}

func (p *checkParser) parseAnd() (check, error) {
	first, err := p.parseUnary()
	if err != nil {
		return nil, err
	}
	list := allOf{first}
	for p.accept("and") {
		next, err := p.parseUnary()
		if err != nil {
			return nil, err
		}
		list = append(list, next)
	}
	return list, nil
}

func (p *checkParser) parseUnary() (check, error) {
	if p.depth++; p.depth > 1000 {
		return nil, fmt.Errorf("the expression is too long")
	}
	if len(p.tokens) == 0 {
		return nil, fmt.Errorf("unexpected end of expression")
	}
	switch {
	case p.accept("not"):
		operand, err := p.parseUnary()
		return negation{operand}, err
	case p.accept("("):
		operand, err := p.parseOr()
		if err == nil && !p.accept(")") {
			err = fmt.Errorf("missing closing parenthesis")
		}
		return operand, err
	case p.accept("@"):
		return constant(true), nil
	case p.accept("!"):
		return constant(false), nil
	}
	token := p.tokens[0]
	p.tokens = p.tokens[1:]
	kind, value, ok := strings.Cut(token, ":")
	switch {
	case !ok || kind == "" || value == "":
		return nil, fmt.Errorf("%q is not a valid policy check", token)
	case kind == "role":
		return role(value), nil
	case kind == "rule":
		return rule(value), nil
	case kind == "http" || kind == "https":
		return nil, fmt.Errorf("%q: remote checks are not supported; use checks of roles and attributes instead", token)
	}
	if literal, ok := parseLiteral(kind); ok {
		return comparison{literal, true, template(value)}, nil
	}
	return comparison{kind, false, template(value)}, nil
}

// parseLiteral returns the value of the left side of a comparison if it is a literal: a quoted string,
// a number, True, False or None.
func parseLiteral(token string) (string, bool) {
	if n := len(token); n >= 2 && (token[0] == '\'' || token[0] == '"') && token[n-1] == token[0] {
		return token[1 : n-1], true
	}
	if _, err := strconv.ParseInt(token, 10, 64); err == nil {
		return token, true
	}
	return token, token == "True" || token == "False" || token == "None"
}
