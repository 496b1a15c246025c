package tree

import "strings"

// term is a resource class or trait in a vocabulary.
type term struct {
	name    string
	created Time
	updated Time
}

// vocabulary maps the names of resource classes or traits to the numbers that
// records hold, and back.
type vocabulary struct {
	byNumber table[uint32, term]
	byName   table[string, uint32]
	next     uint32
}

func newVocabulary(standard []string) vocabulary {
	v := vocabulary{byNumber: newTable[uint32, term](searchOrdered), byName: newTable[string, uint32](searchOrdered), next: firstCustom}
	for i, name := range standard {
		v.byNumber.set(uint32(i), term{name: name})
		v.byName.set(name, uint32(i))
	}
	return v
}

func (v *vocabulary) freeze() { v.byNumber.edit, v.byName.edit = nil, nil }

func (v *vocabulary) number(name string) (uint32, bool) { return v.byName.get(name) }

func (v *vocabulary) name(number uint32) string {
	t, _ := v.byNumber.get(number)
	return t.name
}

// checkCustomName checks the name of a custom class or trait.
func checkCustomName(field, name string) *Error {
	if !strings.HasPrefix(name, customPrefix) || len(name) == len(customPrefix) {
		return invalid(field, "%q is neither a standard name nor of the form %s[A-Z0-9_]+", name, customPrefix)
	}
	return checkNameFormat(field, name)
}

// checkNameFormat checks the length and characters of a class or trait name.
func checkNameFormat(field, name string) *Error {
	if name == "" {
		return invalid(field, "a name is needed")
	}
	if len(name) > maxVocabularyNameLen {
		return invalid(field, "name is longer than %d characters", maxVocabularyNameLen)
	}
	for _, c := range name {
		if c != '_' && (c < 'A' || c > 'Z') && (c < '0' || c > '9') {
			return invalid(field, "%q may hold only the characters A-Z, 0-9 and _", name)
		}
	}
	return nil
}

// CreateResourceClass adds a custom class; its name starts with CUSTOM_.
type CreateResourceClass struct{ Class string }

// Kind implements Op.
func (CreateResourceClass) Kind() string { return "create_resource_class" }

func (CreateResourceClass) action() string { return writeVocabulary }

func (o CreateResourceClass) targets(visit visitor) { visit.class(o.Class) }

func (o CreateResourceClass) summary() string { return o.Class }

// apply does nothing if the class exists, so that clients can create the classes they need without
// checking first.
func (o CreateResourceClass) apply(d *draft) error {
	if _, ok := d.classes.number(o.Class); ok {
		return nil
	}
	if err := checkCustomName("name", o.Class); err != nil {
		return err
	}
	return d.addTerm("add resource class", &d.classes, o.Class)
}

// CreateTrait adds a custom trait; its name starts with CUSTOM_.
type CreateTrait struct{ Trait string }

// Kind implements Op.
func (CreateTrait) Kind() string { return "create_trait" }

func (CreateTrait) action() string { return writeVocabulary }

func (o CreateTrait) targets(visit visitor) { visit.trait(o.Trait) }

func (o CreateTrait) summary() string { return o.Trait }

func (o CreateTrait) apply(d *draft) error {
	if _, ok := d.traits.number(o.Trait); ok {
		return nil
	}
	if err := checkCustomName("name", o.Trait); err != nil {
		return err
	}
	return d.addTerm("add trait", &d.traits, o.Trait)
}

func (d *draft) addTerm(step string, v *vocabulary, name string) error {
	if err := d.putTerm(step, v, name, v.next); err != nil {
		return err
	}
	v.next++
	return nil
}

func (d *draft) putTerm(step string, v *vocabulary, name string, number uint32) error {
	if err := d.step(step); err != nil {
		return err
	}
	v.byNumber.set(number, term{name: name, created: d.at, updated: d.at})
	if err := d.step(step + " name"); err != nil {
		return err
	}
	v.byName.set(name, number)
	return nil
}

// RenameResourceClass renames a custom class.
type RenameResourceClass struct{ Class, NewName string }

// Kind implements Op.
func (RenameResourceClass) Kind() string { return "rename_resource_class" }

func (RenameResourceClass) action() string { return writeVocabulary }

func (o RenameResourceClass) targets(visit visitor) {
	visit.class(o.Class)
	visit.class(o.NewName)
}

func (o RenameResourceClass) summary() string { return o.Class + " to " + o.NewName }

func (o RenameResourceClass) apply(d *draft) error {
	number, ok := d.classes.number(o.Class)
	if !ok {
		return classNotFound("name", o.Class)
	}
	if number < firstCustom {
		return invalid("name", "the standard resource class %s cannot be renamed", o.Class)
	}
	if err := checkCustomName("new_name", o.NewName); err != nil {
		return err
	}
	if _, ok := d.classes.number(o.NewName); ok {
		return reject(CodeClassExists, "resource class %s exists", o.NewName).withField("new_name")
	}
	if err := d.step("rename resource class"); err != nil {
		return err
	}
	t, _ := d.classes.byNumber.get(number)
	t.name, t.updated = o.NewName, d.at
	d.classes.byNumber.set(number, t)
	d.classes.byName.delete(o.Class)
	if err := d.step("index resource class"); err != nil {
		return err
	}
	d.classes.byName.set(o.NewName, number)
	d.affectsUnwritten = true
	return nil
}

// RemoveResourceClass removes a custom class that no inventory names.
type RemoveResourceClass struct{ Class string }

// Kind implements Op.
func (RemoveResourceClass) Kind() string { return "remove_resource_class" }

func (RemoveResourceClass) action() string { return writeVocabulary }

func (o RemoveResourceClass) targets(visit visitor) { visit.class(o.Class) }

func (o RemoveResourceClass) summary() string { return o.Class }

func (o RemoveResourceClass) apply(d *draft) error {
	number, ok := d.classes.number(o.Class)
	if !ok {
		return classNotFound("name", o.Class)
	}
	if number < firstCustom {
		return invalid("name", "the standard resource class %s cannot be removed", o.Class)
	}
	used := false
	eachSecond(&d.byClass, number, func(uint32) bool { used = true; return false })
	if used {
		return reject(CodeClassInUse, "resource class %s is in use in an inventory or by a device", o.Class).withField("name")
	}
	if project, limited := d.projectWithLimit(number); limited {
		return reject(CodeClassInUse, "project %s has a limit of resource class %s", project, o.Class).withField("name")
	}
	if user, limited := d.limitedUser(number); limited {
		return reject(CodeClassInUse, "user %s has a limit of resource class %s", user, o.Class).withField("name")
	}
	return d.removeTerm("remove resource class", &d.classes, o.Class, number)
}

// RemoveTrait removes a custom trait that no provider has.
type RemoveTrait struct{ Trait string }

// Kind implements Op.
func (RemoveTrait) Kind() string { return "remove_trait" }

func (RemoveTrait) action() string { return writeVocabulary }

func (o RemoveTrait) targets(visit visitor) { visit.trait(o.Trait) }

func (o RemoveTrait) summary() string { return o.Trait }

func (o RemoveTrait) apply(d *draft) error {
	number, ok := d.traits.number(o.Trait)
	if !ok {
		return traitNotFound("name", o.Trait)
	}
	if number < firstCustom {
		return invalid("name", "the standard trait %s cannot be removed", o.Trait)
	}
	used := false
	eachSecond(&d.byTrait, number, func(uint32) bool { used = true; return false })
	if used {
		return reject(CodeTraitInUse, "trait %s is in use by a provider", o.Trait).withField("name")
	}
	return d.removeTerm("remove trait", &d.traits, o.Trait, number)
}

func (d *draft) removeTerm(step string, v *vocabulary, name string, number uint32) error {
	if err := d.step(step); err != nil {
		return err
	}
	v.byNumber.delete(number)
	if err := d.step(step + " name"); err != nil {
		return err
	}
	v.byName.delete(name)
	return nil
}

func classNotFound(field, name string) *Error {
	return reject(CodeClassNotFound, "no resource class %q; custom ones are created first", name).withField(field)
}

func traitNotFound(field, name string) *Error {
	return reject(CodeTraitNotFound, "no trait %q; custom ones are created first", name).withField(field)
}

// hasCustom reports whether there is a name that is not a standard one.
func (v *vocabulary) hasCustom() bool {
	found := false
	v.byNumber.ascend(firstCustom, func(uint32, term) bool {
		found = true
		return false
	})
	return found
}
