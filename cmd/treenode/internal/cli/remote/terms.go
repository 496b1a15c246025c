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

// terms resolves user input to the names of one kind, such as traits. It tolerates wrong case, a
// missing CUSTOM_ prefix and surrounding spaces, as long as exactly one name matches.
type terms struct {
	isCanonical func(word string) bool // such words need no lookup
	standard    []string               // standard names, which need no lookup either
	list        NameLister
	// normalize maps all spellings of a name to the same string.
	normalize func(word string) string
	// newName, if not nil, returns the name to use for a word that matches no existing name.
	newName func(word string) string

	existing []string
	fetched  bool
	resolved map[string]string
}

func newTerms() map[string]*terms {
	isCustom := func(w string) bool { return strings.HasPrefix(w, customPrefix) && w == strings.ToUpper(w) }
	upper := func(w string) string { return strings.ToUpper(input.Trim(w)) }
	withoutCustom := func(w string) string { return strings.TrimPrefix(upper(w), customPrefix) }
	isUpper := func(w string) bool { return w == upper(w) }
	upperIfValid := func(w string) string {
		if termPattern.MatchString(upper(w)) {
			return upper(w)
		}
		return w
	}
	composed := func(w string) string { return norm.NFC.String(input.Trim(w)) }
	isTrimmedASCII := func(w string) bool {
		return input.Trim(w) == w && !strings.ContainsFunc(w, func(r rune) bool { return r > unicode.MaxASCII })
	}
	return map[string]*terms{
		"class":   {isCanonical: isCustom, standard: tree.StandardResourceClasses(), list: ClassNames, normalize: withoutCustom},
		"trait":   {isCanonical: isCustom, standard: tree.StandardTraits(), list: TraitNames, normalize: withoutCustom},
		"type":    {isCanonical: isUpper, standard: []string{"unknown"}, list: ownerLister(wire.ByType), normalize: upper, newName: upperIfValid},
		"project": {isCanonical: isTrimmedASCII, list: ownerLister(wire.ByProject), normalize: composed, newName: composed},
		"user":    {isCanonical: isTrimmedASCII, list: ownerLister(wire.ByUser), normalize: composed, newName: composed},
	}
}

// ResolveTerms returns the names that words refer to. It queries the cluster at most once per kind.
func (s *Session) ResolveTerms(ctx context.Context, kind string, words []string) []string {
	if s.terms == nil {
		s.terms = newTerms()
	}
	t := s.terms[kind]
	resolved := slices.Clone(words)
	for i, w := range words {
		if t.resolved[w] == "" {
			t.resolve(ctx, s, w)
		}
		resolved[i] = t.resolved[w]
	}
	return resolved
}

var termPattern = lazyregexp.New(`^[A-Z0-9_]+$`)

func (t *terms) resolve(ctx context.Context, s *Session, w string) {
	if t.resolved == nil {
		t.resolved = map[string]string{}
	}
	t.resolved[w] = w
	if w == "" || t.isCanonical(w) || slices.Contains(t.standard, w) {
		return
	}
	if !t.fetched {
		ctx, cancel := context.WithTimeout(ctx, AdviceTimeout)
		defer cancel()
		t.existing, t.fetched = t.list(ctx, s, nil), true
		if t.existing == nil {
			t.existing = t.standard
		}
	}
	if slices.Contains(t.existing, w) {
		return
	}
	var all []string
	for _, name := range t.existing {
		if t.normalize(name) == t.normalize(w) {
			all = append(all, name)
		}
	}
	switch {
	case len(all) == 1:
		t.resolved[w] = all[0]
	case len(all) == 0 && t.newName != nil:
		t.resolved[w] = t.newName(w)
	}
}

// OwnerNames returns the projects or users (wire.ByProject, wire.ByUser) in use, as far as they can be read.
func (s *Session) OwnerNames(ctx context.Context, by string) []string {
	return ownerLister(by)(ctx, s, nil)
}

// ownerLister returns a NameLister for the projects, users or types of consumers.
func ownerLister(by string) NameLister {
	return func(ctx context.Context, s *Session, _ []string) []string {
		usage, err := s.Client.Usage(ctx, wire.UsageQuery{By: []string{by}, Limit: wire.UsagesMax})
		if err != nil {
			return nil
		}
		all := make([]string, len(usage.Usages))
		for i, u := range usage.Usages {
			all[i] = u.Project + u.User + u.Type // only one of them is set
		}
		if by != wire.ByProject {
			return all
		}
		for l, err := range s.Limits(ctx, "") { // a project can have limits before it has claims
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

// termFields maps field names in wire types and filters to the kind of term they hold.
var termFields = map[string]string{
	"Traits": "trait", "AnyTraits": "trait", "Forbidden": "trait", "RootTraits": "trait", "RootForbidden": "trait",
	"Classes": "class", "ResourceClass": "class", "Type": "type", "Project": "project", "User": "user",
}

// ResolveTermsIn resolves, in place, all terms in the request that in points to, so that files and
// flags accept the same spellings.
func (s *Session) ResolveTermsIn(ctx context.Context, in any) error {
	return s.resolveValue(ctx, reflect.ValueOf(in).Elem(), "")
}

func (s *Session) resolveValue(ctx context.Context, v reflect.Value, kind string) error {
	switch v.Kind() { //nolint:exhaustive // other kinds hold no names
	case reflect.Pointer:
		if !v.IsNil() {
			return s.resolveValue(ctx, v.Elem(), kind)
		}
	case reflect.String:
		if kind != "" {
			v.SetString(s.ResolveTerms(ctx, kind, []string{v.String()})[0])
		}
	case reflect.Slice:
		for i := range v.Len() {
			if err := s.resolveValue(ctx, v.Index(i), kind); err != nil {
				return err
			}
		}
	case reflect.Map:
		return s.resolveMap(ctx, v)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[wire.StandardNames]() { // these names do not exist yet
			return nil
		}
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() {
				if err := s.resolveValue(ctx, v.Field(i), termFields[f.Name]); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// resolveMap resolves the keys of a map keyed by class, and recurses into other maps.
func (s *Session) resolveMap(ctx context.Context, v reflect.Value) error {
	switch v.Interface().(type) {
	case map[string]wire.Inventory, map[string]int64, map[string][]wire.Device:
	default:
		for _, value := range v.Seq2() {
			if value.Kind() == reflect.Map {
				if err := s.resolveMap(ctx, value); err != nil {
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

// callResolved resolves the terms in q and then passes it to call.
func callResolved[Q, A any](ctx context.Context, s *Session, q Q, call func(context.Context, Q) (A, error)) (A, error) {
	if err := s.ResolveTermsIn(ctx, &q); err != nil {
		var none A
		return none, err
	}
	return call(ctx, q)
}

// The following methods shadow those of the embedded Client, so that no command can forget to
// resolve terms.

// Txn resolves terms and calls Client.Txn.
func (s *Session) Txn(ctx context.Context, q wire.Txn) (wire.Result, error) {
	return callResolved(ctx, s, q, s.Client.Txn)
}

// Reshape resolves terms and calls Client.Reshape.
func (s *Session) Reshape(ctx context.Context, q wire.Reshape) (wire.Result, error) {
	return callResolved(ctx, s, q, s.Client.Reshape)
}

// Populate resolves terms and calls Client.Populate.
func (s *Session) Populate(ctx context.Context, q ...wire.PopulateProvider) (wire.Result, error) {
	return callResolved(ctx, s, q, func(ctx context.Context, q []wire.PopulateProvider) (wire.Result, error) {
		return s.Client.Populate(ctx, q...)
	})
}

// Claim resolves terms and calls Client.Claim.
func (s *Session) Claim(ctx context.Context, q ...wire.ConsumerClaim) (wire.Result, error) {
	return callResolved(ctx, s, q, func(ctx context.Context, q []wire.ConsumerClaim) (wire.Result, error) {
		return s.Client.Claim(ctx, q...)
	})
}

// Find resolves terms and calls Client.Find.
func (s *Session) Find(ctx context.Context, q wire.Question) (wire.Candidates, error) {
	return callResolved(ctx, s, q, s.Client.Find)
}

// Explain resolves terms and calls Client.Explain.
func (s *Session) Explain(ctx context.Context, q wire.Question) (wire.Explanation, error) {
	return callResolved(ctx, s, q, s.Client.Explain)
}

// Usage resolves terms and calls Client.Usage.
func (s *Session) Usage(ctx context.Context, q wire.UsageQuery) (wire.Usages, error) {
	return callResolved(ctx, s, q, s.Client.Usage)
}

// FitAfter resolves terms and calls Client.FitAfter.
func (s *Session) FitAfter(ctx context.Context, change *wire.Txn, questions ...wire.Question) (wire.Fittings, error) {
	if err := s.ResolveTermsIn(ctx, &change); err != nil {
		return wire.Fittings{}, err
	}
	return callResolved(ctx, s, questions, func(ctx context.Context, q []wire.Question) (wire.Fittings, error) {
		return s.Client.FitAfter(ctx, change, q...)
	})
}

// Providers resolves terms and calls Client.Providers.
func (s *Session) Providers(ctx context.Context, filter client.ProviderFilter) iter.Seq2[wire.Provider, error] {
	if err := s.ResolveTermsIn(ctx, &filter); err != nil {
		return func(yield func(wire.Provider, error) bool) { yield(wire.Provider{}, err) }
	}
	return s.Client.Providers(ctx, filter)
}
