package cmdutil

import (
	"strings"

	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/cmd/treenode/internal/quantity"
	"github.com/treenode/treenode/transport/wire"
)

// ClassAliases are what resource classes are called in talk.
var ClassAliases = map[string]string{
	"CPU": "VCPU", "CPUS": "VCPU", "VCPUS": "VCPU", "CORE": "VCPU", "CORES": "VCPU", "GPU": "PGPU", "GPUS": "PGPU",
	"RAM": "MEMORY_MB", "MEM": "MEMORY_MB", "MEMORY": "MEMORY_MB", "DISK": "DISK_GB", "STORAGE": "DISK_GB",
}

// AmountError tells what is wrong with an amount; where its class is none, that first.
func AmountError(class string, err error) error {
	if other := otherClass(class); other != "" {
		return Usagef("there is no resource class %s%s", class, other)
	}
	return Usagef("%w", err)
}

// otherClass asks whether another class was meant.
func otherClass(class string) string {
	if other := ClassAliases[strings.ToUpper(class)]; other != "" {
		return "; did you mean " + other + "?"
	}
	if upper := strings.ToUpper(class); upper != class {
		return "; did you mean " + upper + "?"
	}
	return ""
}

// ParseInventory reads an inventory: an amount alone, or its fields. What it leaves out
// stays as it was or, if whole, gets its default.
func ParseInventory(class string, value document.Value, was wire.Inventory, whole bool) (wire.Inventory, error) {
	i := was
	if other := ClassAliases[strings.ToUpper(class)]; other != "" {
		return i, value.Refuse("there is no resource class %s%s", class, otherClass(class))
	}
	if whole {
		i = wire.Inventory{}
	}
	amount := func(v document.Value, into *int64) (err error) {
		*into, err = amountOf(class, v, quantity.Down)
		return err
	}
	if _, single := value.Text(); single || value.Empty() {
		return i, amount(value, &i.Total)
	}
	fields, err := value.Keys()
	if err != nil {
		return i, err
	}
	into := map[string]*int64{
		"total": &i.Total, "reserved": &i.Reserved, "min_unit": &i.MinUnit, "max_unit": &i.MaxUnit, "step_size": &i.StepSize,
	}
	for key, v := range fields {
		switch {
		case v.Empty() && (into[key] != nil || key == "no_ratio" || key == "allocation_ratio"): // the default
		case into[key] != nil:
			if err := amount(v, into[key]); err != nil {
				return i, err
			}
		case key == "no_ratio":
			if err := v.Into(&i.NoRatio); err != nil {
				return i, err
			}
		case key == "allocation_ratio":
			if err := v.Into(&i.AllocationRatio); err != nil {
				return i, err
			}
			i.NoRatio = i.AllocationRatio == 0
		default:
			return i, v.Refuse("unknown key %q; known are total, reserved, min_unit, max_unit, step_size, allocation_ratio", key)
		}
	}
	if i.Total == 0 {
		return i, value.Refuse("%s: its total is needed, from 1", class)
	}
	return i, nil
}

// amountOf is the amount of a class that a file has.
func amountOf(class string, v document.Value, round quantity.Rounding) (int64, error) {
	text, ok := v.Text()
	switch {
	case v.Empty():
		return 0, v.Refuse("%s has no value; an amount is needed", class)
	case !ok:
		return 0, v.Refuse("an amount is needed")
	}
	n, err := quantity.Parse(strings.ToUpper(class), text, round)
	if err != nil {
		return 0, v.Refuse("%s", strings.TrimPrefix(AmountError(class, err).Error(), class+": "))
	}
	return n, nil
}

// inventoriesIn and resourcesIn read what package wire has numbers for as a farm's file is
// read, so that an amount means the same in all files.
func inventoriesIn(v document.Value, all *map[string]wire.Inventory) error {
	return byClass(v, all, func(class string, v document.Value) (wire.Inventory, error) {
		return ParseInventory(class, v, wire.Inventory{}, true)
	})
}

func resourcesIn(v document.Value, all *map[string]int64) error {
	return byClass(v, all, func(class string, v document.Value) (int64, error) { return amountOf(class, v, quantity.DownToOne) })
}

// byClass reads what has classes for keys, whose letters may be small ones.
func byClass[T any](v document.Value, all *map[string]T, read func(string, document.Value) (T, error)) error {
	keys, err := v.Keys()
	if err != nil {
		return err
	}
	*all = map[string]T{}
	for key, value := range keys {
		class := strings.ToUpper(key)
		if _, twice := (*all)[class]; twice {
			return value.Refuse("%s is given twice", class)
		}
		if (*all)[class], err = read(class, value); err != nil {
			return err
		}
	}
	return nil
}

// limitIn reads a project's limit, an amount as all others.
func limitIn(v document.Value, l *wire.SetLimit) error {
	var as struct {
		Project       string         `json:"project"`
		ResourceClass string         `json:"resource_class"`
		Limit         document.Value `json:"limit,omitempty"`
	}
	if err := v.Into(&as); err != nil {
		return err
	}
	l.Project, l.ResourceClass = as.Project, as.ResourceClass
	if as.Limit.Empty() {
		return nil
	}
	limit, err := amountOf(as.ResourceClass, as.Limit, quantity.Down)
	l.Limit = &limit
	return err
}
