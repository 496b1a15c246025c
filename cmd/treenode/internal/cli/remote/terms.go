package remote

import (
	"context"
	"iter"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

const customPrefix = "CUSTOM_"

// terms are the names that there are of one kind, such as traits. People leave out capitals or
// CUSTOM_, and add blanks: a word stands for the one name that it can mean.
type terms struct {
	certain  func(word string) bool // which need no question
	standard []string               // nor do these
	ask      NameLister
	// plain is what words for the same name have in common.
	plain func(word string) string
	// made is the name that a word makes which means none so far; nil where a word makes none.
	made func(word string) string

	there []string
	asked bool
	found map[string]string
}

func newTerms() map[string]*terms {
	isCustom := func(w string) bool { return strings.HasPrefix(w, customPrefix) && w == strings.ToUpper(w) }
	upper := func(w string) string { return strings.ToUpper(input.Trim(w)) }
	withoutCustom := func(w string) string { return strings.TrimPrefix(upper(w), customPrefix) }
	isUpper := func(w string) bool { return w == upper(w) }
	madeUpper := func(w string) string {
		if termForm.MatchString(upper(w)) {
			return upper(w)
		}
		return w
	}
	composed := func(w string) string { return norm.NFC.String(input.Trim(w)) }
	isPlain := func(w string) bool {
		return input.Trim(w) == w && !strings.ContainsFunc(w, func(r rune) bool { return r > unicode.MaxASCII })
	}
	return map[string]*terms{
		"class":   {certain: isCustom, standard: tree.StandardResourceClasses(), ask: ClassNames, plain: withoutCustom},
		"trait":   {certain: isCustom, standard: tree.StandardTraits(), ask: TraitNames, plain: withoutCustom},
		"type":    {certain: isUpper, standard: []string{"unknown"}, ask: owners(wire.ByType), plain: upper, made: madeUpper},
		"project": {certain: isPlain, ask: owners(wire.ByProject), plain: composed, made: composed},
		"user":    {certain: isPlain, ask: owners(wire.ByUser), plain: composed, made: composed},
	}
}

// ResolveTerms are the names that words stand for. Of each kind the cluster is asked once.
func (s *Session) ResolveTerms(ctx context.Context, kind string, words []string) []string {
	if s.terms == nil {
		s.terms = newTerms()
	}
	t := s.terms[kind]
	meant := slices.Clone(words)
	for i, w := range words {
		if t.found[w] == "" {
			t.learn(ctx, s, w)
		}
		meant[i] = t.found[w]
	}
	return meant
}

var termForm = lazyregexp.New(`^[A-Z0-9_]+$`)

func (t *terms) learn(ctx context.Context, s *Session, w string) {
	if t.found == nil {
		t.found = map[string]string{}
	}
	t.found[w] = w
	if w == "" || t.certain(w) || slices.Contains(t.standard, w) {
		return
	}
	if !t.asked {
		ctx, cancel := context.WithTimeout(ctx, AdviceTimeout)
		defer cancel()
		t.there, t.asked = t.ask(ctx, s, nil), true
		if t.there == nil {
			t.there = t.standard
		}
	}
	if slices.Contains(t.there, w) {
		return
	}
	var all []string
	for _, name := range t.there {
		if t.plain(name) == t.plain(w) {
			all = append(all, name)
		}
	}
	switch {
	case len(all) == 1:
		t.found[w] = all[0]
	case len(all) == 0 && t.made != nil:
		t.found[w] = t.made(w)
	}
}

// owners asks for the projects, users or types that consumers have.
func owners(by string) NameLister {
	return func(ctx context.Context, s *Session, _ []string) []string {
		told, err := s.Client.Usage(ctx, wire.UsageQuery{By: []string{by}, Limit: wire.UsagesMax})
		if err != nil {
			return nil
		}
		all := make([]string, len(told.Usages))
		for i, u := range told.Usages {
			all[i] = u.Project + u.User + u.Type // one of them
		}
		if by != wire.ByProject {
			return all
		}
		for l, err := range s.Limits(ctx, "") { // which a project has before it holds anything
			if err != nil {
				break
			}
			if !slices.Contains(all, l.Project) {
				all = append(all, l.Project)
			}
		}
		return all
	}
}

// termFields are the fields of package wire, and of filters, that have names of a kind.
var termFields = map[string]string{
	"Traits": "trait", "AnyTraits": "trait", "Forbidden": "trait", "RootTraits": "trait", "RootForbidden": "trait",
	"Classes": "class", "ResourceClass": "class", "Type": "type", "Project": "project", "User": "user",
}

// ResolveTermsIn puts the names in place of the words that a change or a question has for them,
// wherever it came from: files and flags mean the same.
func (s *Session) ResolveTermsIn(ctx context.Context, in any) error {
	return s.spellValue(ctx, reflect.ValueOf(in).Elem(), "")
}

func (s *Session) spellValue(ctx context.Context, v reflect.Value, kind string) error {
	switch v.Kind() { //nolint:exhaustive // the others have no names
	case reflect.Pointer:
		if !v.IsNil() {
			return s.spellValue(ctx, v.Elem(), kind)
		}
	case reflect.String:
		if kind != "" {
			v.SetString(s.ResolveTerms(ctx, kind, []string{v.String()})[0])
		}
	case reflect.Slice:
		for i := range v.Len() {
			if err := s.spellValue(ctx, v.Index(i), kind); err != nil {
				return err
			}
		}
	case reflect.Map:
		return s.spellMap(ctx, v)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[wire.StandardNames]() { // they are new
			return nil
		}
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				if err := s.spellValue(ctx, v.Field(i), termFields[f.Name]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// spellMap spells the keys of what is by class, and the values of other maps.
func (s *Session) spellMap(ctx context.Context, v reflect.Value) error {
	switch v.Interface().(type) {
	case map[string]wire.Inventory, map[string]int64, map[string][]wire.Device:
	default:
		for _, value := range v.Seq2() {
			if value.Kind() == reflect.Map {
				if err := s.spellMap(ctx, value); err != nil {
					return err
				}
			}
		}
		return nil
	}
	for _, key := range v.MapKeys() {
		class := s.ResolveTerms(ctx, "class", []string{key.String()})[0]
		if class == key.String() {
			continue
		}
		if v.MapIndex(reflect.ValueOf(class)).IsValid() {
			return cmdutil.Usagef("%s and %s are the same class", class, key)
		}
		v.SetMapIndex(reflect.ValueOf(class), v.MapIndex(key))
		v.SetMapIndex(key, reflect.Value{})
	}
	return nil
}

// spelled asks the cluster, or has it change something, with the names that are meant.
func spelled[Q, A any](ctx context.Context, s *Session, q Q, ask func(context.Context, Q) (A, error)) (A, error) {
	if err := s.ResolveTermsIn(ctx, &q); err != nil {
		var none A
		return none, err
	}
	return ask(ctx, q)
}

// These stand before the client's own, so that no command forgets to spell.

// Txn is Client.Txn.
func (s *Session) Txn(ctx context.Context, q wire.Txn) (wire.Result, error) {
	return spelled(ctx, s, q, s.Client.Txn)
}

// Reshape is Client.Reshape.
func (s *Session) Reshape(ctx context.Context, q wire.Reshape) (wire.Result, error) {
	return spelled(ctx, s, q, s.Client.Reshape)
}

// Populate is Client.Populate.
func (s *Session) Populate(ctx context.Context, q ...wire.PopulateProvider) (wire.Result, error) {
	return spelled(ctx, s, q, func(ctx context.Context, q []wire.PopulateProvider) (wire.Result, error) {
		return s.Client.Populate(ctx, q...)
	})
}

// Claim is Client.Claim.
func (s *Session) Claim(ctx context.Context, q ...wire.ConsumerClaim) (wire.Result, error) {
	return spelled(ctx, s, q, func(ctx context.Context, q []wire.ConsumerClaim) (wire.Result, error) {
		return s.Client.Claim(ctx, q...)
	})
}

// Find is Client.Find.
func (s *Session) Find(ctx context.Context, q wire.Question) (wire.Candidates, error) {
	return spelled(ctx, s, q, s.Client.Find)
}

// Explain is Client.Explain.
func (s *Session) Explain(ctx context.Context, q wire.Question) (wire.Explanation, error) {
	return spelled(ctx, s, q, s.Client.Explain)
}

// Usage is Client.Usage.
func (s *Session) Usage(ctx context.Context, q wire.UsageQuery) (wire.Usages, error) {
	return spelled(ctx, s, q, s.Client.Usage)
}

// FitAfter is Client.FitAfter.
func (s *Session) FitAfter(ctx context.Context, change *wire.Txn, questions ...wire.Question) (wire.Fittings, error) {
	if err := s.ResolveTermsIn(ctx, &change); err != nil {
		return wire.Fittings{}, err
	}
	return spelled(ctx, s, questions, func(ctx context.Context, q []wire.Question) (wire.Fittings, error) {
		return s.Client.FitAfter(ctx, change, q...)
	})
}

// Providers is Client.Providers.
func (s *Session) Providers(ctx context.Context, filter client.ProviderFilter) iter.Seq2[wire.Provider, error] {
	if err := s.ResolveTermsIn(ctx, &filter); err != nil {
		return func(yield func(wire.Provider, error) bool) { yield(wire.Provider{}, err) }
	}
	return s.Client.Providers(ctx, filter)
}
