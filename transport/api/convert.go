package api

import (
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/wire"
)

// convert translates a wire transaction to a tree.Txn. Every route that writes uses it. It reads no
// state.
//
// The same request ID and body always produce the same encoded bytes: map keys are sorted, and missing
// provider UUIDs are derived from the request ID and the position in the body. Otherwise a retry would
// be rejected as a different request that reuses the ID.
//
// An error's Field is a path in the transaction; see stripOpPath.
func convert(id tree.UUID, t wire.Txn) (tree.Txn, *wire.Error) {
	if len(t.Ops) == 0 {
		return tree.Txn{}, reject(wire.CodeInvalid, "ops", "at least one operation is needed")
	}
	txn := tree.Txn{Ops: make([]tree.Op, len(t.Ops))}
	for i, p := range t.Preconditions {
		precondition, err := convertPrecondition(p)
		if err != nil {
			return tree.Txn{}, prefixField(fmt.Sprintf("preconditions[%d]", i), err)
		}
		txn.Preconditions = append(txn.Preconditions, precondition)
	}
	for i := range t.Ops {
		o := &t.Ops[i] // has a field for each kind
		kind, err := singleField(o)
		if err == nil {
			txn.Ops[i], err = convertOp(uuidSource{id, i}, o)
			err = prefixField(kind, err)
		}
		if err != nil {
			err.Op = &i
			return tree.Txn{}, prefixField(fmt.Sprintf("ops[%d]", i), err)
		}
	}
	return txn, nil
}

// prefixField prepends path to err.Field. It accepts nil.
func prefixField(path string, err *wire.Error) *wire.Error {
	switch {
	case err == nil:
	case err.Field == "":
		err.Field = path
	default:
		err.Field = path + "." + err.Field
	}
	return err
}

// prefixErrorField is prefixField for any error. Errors without a field are returned unchanged.
func prefixErrorField(path string, err error) error {
	var apiErr *wire.Error
	if errors.As(err, &apiErr) {
		return prefixField(path, apiErr)
	}
	return err
}

// singleField returns the JSON name of the only non-nil field of *union, a struct of pointers. It fails
// unless exactly one field is set.
func singleField(union any) (string, *wire.Error) {
	set := make([]string, 0, 1)
	v := reflect.ValueOf(union).Elem()
	for _, f := range fieldsOf(v.Type()) {
		if !v.FieldByIndex(f.index).IsNil() {
			set = append(set, f.name)
		}
	}
	switch len(set) {
	case 1:
		return set[0], nil
	case 0:
		return "", reject(wire.CodeInvalid, "", "the object is empty; exactly one of its fields must be set")
	}
	return "", reject(wire.CodeInvalid, "", "exactly one field must be set, but the object has %s", strings.Join(set, " and "))
}

func convertPrecondition(p wire.Precondition) (tree.Precondition, *wire.Error) {
	name, err := singleField(&p)
	if err != nil {
		return tree.Precondition{}, err
	}
	var converted tree.Precondition
	switch {
	case p.ProviderGeneration != nil:
		converted = tree.Precondition{Kind: tree.ProviderGeneration, Value: p.ProviderGeneration.Generation}
		converted.Provider, err = requireRef("provider", p.ProviderGeneration.Provider)
	case p.ProviderAbsent != nil:
		converted.Kind = tree.ProviderAbsent
		converted.Provider, err = requireRef("", *p.ProviderAbsent)
	case p.ProviderParent != nil:
		converted = tree.Precondition{Kind: tree.ProviderParent, Parent: tree.ParseRef(p.ProviderParent.Parent)}
		converted.Provider, err = requireRef("provider", p.ProviderParent.Provider)
	case p.ProviderHas != nil:
		converted, err = convertProviderHas(p.ProviderHas)
	case p.ConsumerGeneration != nil:
		converted = tree.Precondition{Kind: tree.ConsumerGeneration, Value: p.ConsumerGeneration.Generation}
		converted.Consumer, err = parseUUID("consumer", p.ConsumerGeneration.Consumer)
	case p.ConsumerAbsent != nil:
		converted.Kind = tree.ConsumerAbsent
		converted.Consumer, err = parseUUID("", *p.ConsumerAbsent)
	case p.ConsumerHolder != nil:
		converted, err = convertHolder(*p.ConsumerHolder)
	case p.StateRevision != nil:
		converted = tree.Precondition{Kind: tree.StateRevision, Value: *p.StateRevision}
	}
	return converted, prefixField(name, err)
}

func requireRef(field, s string) (tree.Ref, *wire.Error) {
	if s == "" {
		return tree.Ref{}, reject(wire.CodeInvalid, field, "a provider's UUID or name is required")
	}
	return tree.ParseRef(s), nil
}

func parseUUID(field, s string) (tree.UUID, *wire.Error) {
	u, ok := tree.ParseUUID(s)
	if !ok {
		return tree.UUID{}, withReason(reject(wire.CodeInvalid, field, "%q is not a UUID", excerpt(s)), wire.ReasonNotUUID, s)
	}
	if u.IsZero() {
		return tree.UUID{}, reject(wire.CodeInvalid, field, "the UUID must not be all zeros")
	}
	return u, nil
}

// optionalUUID is like parseUUID, but returns the zero UUID for an empty string.
func optionalUUID(field, s string) (tree.UUID, *wire.Error) {
	if s == "" {
		return tree.UUID{}, nil
	}
	return parseUUID(field, s)
}

// uuidSource derives UUIDs deterministically from a request ID and an operation's index.
type uuidSource struct {
	requestID tree.UUID
	op        int
}

// provider returns the UUID for the provider that the operation creates.
func (o uuidSource) provider() tree.UUID { return o.derive("op %d", o.op) }

// element returns the UUID for the i-th provider of a populate operation.
func (o uuidSource) element(i int) tree.UUID { return o.derive("op %d provider %d", o.op, i) }

func (o uuidSource) derive(format string, args ...any) tree.UUID {
	return tree.UUID(uuid.NewSHA1(uuid.UUID(o.requestID), fmt.Appendf(nil, format, args...)))
}

// convertOp converts an operation of which exactly one field is set.
func convertOp(ids uuidSource, o *wire.Op) (tree.Op, *wire.Error) {
	switch {
	case o.CreateProvider != nil:
		return convertCreate(ids, *o.CreateProvider)
	case o.RemoveProvider != nil:
		return tree.RemoveProvider{Provider: tree.ParseRef(o.RemoveProvider.Provider), Subtree: o.RemoveProvider.Subtree}, nil
	case o.RenameProvider != nil:
		return tree.RenameProvider{Provider: tree.ParseRef(o.RenameProvider.Provider), NewName: o.RenameProvider.Name}, nil
	case o.MoveProvider != nil:
		return tree.MoveProvider{Provider: tree.ParseRef(o.MoveProvider.Provider), Parent: tree.ParseRef(o.MoveProvider.Parent)}, nil
	case o.Populate != nil:
		return convertPopulate(ids, *o.Populate)
	case o.SetInventories != nil:
		return tree.SetInventories{Provider: tree.ParseRef(o.SetInventories.Provider), Inventories: inventoriesOf(o.SetInventories.Inventories)}, nil
	case o.PutInventories != nil:
		return tree.PutInventories{Provider: tree.ParseRef(o.PutInventories.Provider), Inventories: inventoriesOf(o.PutInventories.Inventories)}, nil
	case o.RemoveInventories != nil:
		return tree.RemoveInventories{Provider: tree.ParseRef(o.RemoveInventories.Provider), Classes: o.RemoveInventories.Classes}, nil
	case o.SetTraits != nil:
		return convertTraits(tree.Set, *o.SetTraits), nil
	case o.AddTraits != nil:
		return convertTraits(tree.Add, *o.AddTraits), nil
	case o.RemoveTraits != nil:
		return convertTraits(tree.Remove, *o.RemoveTraits), nil
	case o.SetAggregates != nil:
		return convertAggregates(tree.Set, *o.SetAggregates)
	case o.AddAggregates != nil:
		return convertAggregates(tree.Add, *o.AddAggregates)
	case o.RemoveAggregates != nil:
		return convertAggregates(tree.Remove, *o.RemoveAggregates)
	case o.SetResources != nil:
		return convertResources(tree.Set, *o.SetResources), nil
	case o.AddResources != nil:
		return convertResources(tree.Add, *o.AddResources), nil
	case o.RemoveResources != nil:
		return convertResources(tree.Remove, *o.RemoveResources), nil
	case o.Claim != nil:
		return convertClaim(*o.Claim)
	case o.Release != nil:
		return convertRelease(*o.Release)
	case o.Reshape != nil:
		return convertReshape(*o.Reshape)
	case o.CreateResourceClass != nil:
		return tree.CreateResourceClass{Class: o.CreateResourceClass.Name}, nil
	case o.RenameResourceClass != nil:
		return tree.RenameResourceClass{Class: o.RenameResourceClass.Name, NewName: o.RenameResourceClass.NewName}, nil
	case o.RemoveResourceClass != nil:
		return tree.RemoveResourceClass{Class: o.RemoveResourceClass.Name}, nil
	case o.AddStandardNames != nil:
		return tree.AddStandardNames{Classes: o.AddStandardNames.ResourceClasses, Traits: o.AddStandardNames.Traits}, nil
	case o.RaiseGenerations != nil:
		return convertRaise(*o.RaiseGenerations)
	case o.NameAggregate != nil:
		return convertName(tree.OfAggregate, o.NameAggregate.Aggregate, o.NameAggregate.Name)
	case o.NameConsumer != nil:
		return convertName(tree.OfConsumer, o.NameConsumer.Consumer, o.NameConsumer.Name)
	case o.Hold != nil:
		return convertHold(*o.Hold)
	case o.Cordon != nil:
		return convertCordon(*o.Cordon)
	case o.Uncordon != nil:
		return tree.UncordonProvider{Provider: tree.ParseRef(o.Uncordon.Provider)}, nil
	case o.SetLimit != nil:
		return convertLimit(*o.SetLimit)
	case o.SetUserLimit != nil:
		return convertUserLimit(*o.SetUserLimit)
	case o.HandOver != nil:
		return convertHandOver(*o.HandOver)
	case o.SubmitJob != nil:
		return convertSubmitJob(*o.SubmitJob)
	case o.MarkUnused != nil:
		consumer, err := optionalUUID("consumer", o.MarkUnused.Consumer) // package tree rejects a zero UUID
		return tree.MarkUnused{Consumer: consumer}, err
	case o.StartJob != nil:
		return convertStartJob(*o.StartJob)
	case o.EndJob != nil:
		return convertEndJob(*o.EndJob)
	case o.SetDetails != nil:
		return convertDetails(*o.SetDetails)
	case o.CreateTrait != nil:
		return tree.CreateTrait{Trait: o.CreateTrait.Name}, nil
	default:
		return tree.RemoveTrait{Trait: o.RemoveTrait.Name}, nil
	}
}

func convertRaise(r wire.RaiseGenerations) (tree.Op, *wire.Error) {
	providers, err := generationsOf("providers", r.Providers)
	if err != nil {
		return nil, err
	}
	consumers, err := generationsOf("consumers", r.Consumers)
	return tree.RaiseGenerations{Providers: providers, Consumers: consumers}, err
}

func generationsOf(field string, in []wire.Generation) ([]tree.Generation, *wire.Error) {
	converted := make([]tree.Generation, len(in))
	for i, g := range in {
		u, err := parseUUID("uuid", g.UUID)
		if err != nil {
			return nil, prefixField(fmt.Sprintf("%s[%d]", field, i), err)
		}
		converted[i] = tree.Generation{UUID: u, Generation: g.Generation}
	}
	return converted, nil
}
