package tree

import (
	_ "embed" // the lists of names
	"fmt"
	"slices"
	"strings"
)

//go:embed standard/resource_classes.txt
var standardClasses string

//go:embed standard/traits.txt
var standardTraits string

//go:embed newer.txt
var newerNames string

// firstCustom is the number of the first custom class or trait. Standard ones are numbered from 0 in
// file order, as in Placement, followed by those added later.
const firstCustom = 10000

const customPrefix = "CUSTOM_"

// StandardResourceClasses returns the classes every state has, in number order.
func StandardResourceClasses() []string { return strings.Fields(standardClasses) }

// StandardTraits returns the traits every state has, in number order.
func StandardTraits() []string { return strings.Fields(standardTraits) }

// AddedStandardNames returns the standard names that this binary knows but the initial state lacks.
func AddedStandardNames() AddStandardNames {
	names, err := parseNewer(newerNames)
	if err != nil {
		panic(err) // the file is embedded, and a test parses it
	}
	return names
}

func parseNewer(text string) (AddStandardNames, error) {
	var names AddStandardNames
	for line := range strings.Lines(text) {
		kind, name, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch kind {
		case "class":
			names.Classes = append(names.Classes, name)
		case "trait":
			names.Traits = append(names.Traits, name)
		case "", "#":
		default:
			return names, fmt.Errorf("%q is neither a class nor a trait", line)
		}
	}
	return names, nil
}

// MissingNames returns those of the names that the state does not have.
func (s *State) MissingNames(names AddStandardNames) AddStandardNames {
	return AddStandardNames{s.classes.missing(names.Classes), s.traits.missing(names.Traits)}
}

func (v *vocabulary) missing(names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { _, ok := v.number(name); return ok })
}

// AddStandardNames adds resource classes and traits that are standard ones of a newer
// release of OpenStack. Names that are there already stay as they are. Like all standard
// names they can't be renamed or removed.
type AddStandardNames struct{ Classes, Traits []string }

// IsEmpty reports whether there is no name.
func (o AddStandardNames) IsEmpty() bool { return len(o.Classes)+len(o.Traits) == 0 }

// Kind implements Op.
func (AddStandardNames) Kind() string { return "add_standard_names" }

func (AddStandardNames) action() string { return writeStandardNames }

func (o AddStandardNames) targets(visit visitor) {
	for _, name := range o.Classes {
		visit.class(name)
	}
	for _, name := range o.Traits {
		visit.trait(name)
	}
}

func (o AddStandardNames) summary() string {
	if all := slices.Concat(o.Classes, o.Traits); len(all) == 1 {
		return all[0]
	}
	return formatCount(len(o.Classes), "classes, ") + formatCount(len(o.Traits), "traits")
}

func (o AddStandardNames) apply(d *draft) error {
	if o.IsEmpty() {
		return invalid("resource_classes", "at least one resource class or trait is needed")
	}
	kinds := [...]struct {
		field, step string
		of          *vocabulary
		names       []string
	}{
		{"resource_classes", "add standard class", &d.classes, o.Classes},
		{"traits", "add standard trait", &d.traits, o.Traits},
	}
	for _, k := range kinds {
		for i, name := range k.names {
			if err := checkStandardName(indexed(k.field, i), name); err != nil {
				return err
			}
		}
	}
	for _, k := range kinds {
		number := k.of.nextStandard()
		for i, name := range k.names {
			if _, ok := k.of.number(name); ok {
				continue
			}
			if number == firstCustom {
				return invalid(indexed(k.field, i), "there are %d standard names, the limit", firstCustom)
			}
			if err := d.putTerm(k.step, k.of, name, number); err != nil {
				return err
			}
			number++
		}
	}
	return nil
}

// nextStandard returns the next free standard number. Standard names are never removed, so there are no
// gaps.
func (v *vocabulary) nextStandard() uint32 {
	next := uint32(0)
	v.byNumber.ascend(0, func(n uint32, _ term) bool {
		if n >= firstCustom {
			return false
		}
		next = n + 1
		return true
	})
	return next
}

// checkStandardName checks that a name looks like a standard one.
func checkStandardName(field, name string) *Error {
	if strings.HasPrefix(name, customPrefix) {
		return invalid(field, "%q is the name of a custom one: standard names do not begin with %s", name, customPrefix)
	}
	return checkNameFormat(field, name)
}
