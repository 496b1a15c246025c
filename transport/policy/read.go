package policy

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/internal/lazyregexp"
)

// bare is a ! without quotes for a value. Who writes it means nobody, and an empty rule
// allows everybody.
var bare = lazyregexp.New(`(?m)^[^#\n]*[:-][ \t]+![ \t\r]*(?:[ \t]#.*)?$`)

// given is a rule that a file has.
type given struct {
	name  string
	check check
}

// rules reads a file as oslo.policy does: every blank of Unicode parts words, an empty
// value allows everyone, and a text of nothing but blanks no one. Unlike there, a rule
// that is given twice is an error. Errors name the file, the line and the rule.
func (t text) rules() ([]given, error) {
	all, err := t.read()
	if err != nil {
		return nil, fmt.Errorf("policy-file: %w", err)
	}
	return all, nil
}

func (t text) read() ([]given, error) {
	plain, err := input.Text(t.path, t.content)
	if err != nil {
		return nil, err
	}
	if at := bare.FindIndex(plain); at != nil {
		line := 1 + bytes.Count(plain[:at[0]], []byte("\n"))
		return nil, &input.Error{File: t.path, Line: line, Err: errors.New("! needs quotes: without them it is a sign of YAML's, and the rule empty")}
	}
	doc, err := document.Read(t.path, plain)
	if err != nil {
		return nil, err
	}
	keys, err := doc.Keys()
	if err != nil {
		return nil, err
	}
	var all []given
	for name, value := range keys {
		rule, err := ruleOf(value)
		if err != nil {
			return nil, err
		}
		c, err := readCheck(rule)
		if err != nil {
			return nil, value.Refuse("%w", err)
		}
		all = append(all, given{name, c})
	}
	return all, nil
}

// ruleOf is what readCheck reads: a text, or a list of texts and of lists of texts.
func ruleOf(v document.Value) (any, error) {
	list, ok := v.List()
	if !ok {
		return expression(v, "")
	}
	rules := []any{}
	for _, one := range list {
		inner, ok := one.List()
		if text, isText := one.Text(); one.Empty() || isText && text == "" || ok && len(inner) == 0 {
			continue // as oslo.policy leaves it out
		}
		if !ok {
			inner = []document.Value{one}
		}
		var all []any
		for _, check := range inner {
			text, err := expression(check, nobody)
			if err != nil {
				return nil, err
			}
			all = append(all, text)
		}
		rules = append(rules, all)
	}
	if len(rules) == 0 && len(list) > 0 {
		return nobody, nil
	}
	return rules, nil
}

// nobody is the rule that allows no one.
const nobody = "!"

// expression is a text of the policy language, or what an empty one stands for.
func expression(v document.Value, empty string) (string, error) {
	text, ok := v.Text()
	switch {
	case v.Empty(), ok && text == "" && v.IsText():
		return empty, nil
	case !ok || !v.IsText():
		return "", v.Refuse("it is neither a text nor a list; \"@\" allows everyone and \"!\" no one")
	}
	text = strings.Map(func(r rune) rune {
		if unicode.IsSpace(r) {
			return ' '
		}
		return r
	}, text)
	if strings.TrimSpace(text) == "" {
		return nobody, nil
	}
	return text, nil
}
