package agent

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/host/hardware"
	"github.com/treenode/treenode/transport/wire"
)

// ErrNotCovered means that the agent may not read the provider that stands for this machine.
var ErrNotCovered = errors.New("the agent's token does not cover the existing host that has this machine's name, machine-id or hardware")

// ErrNameNotCovered means that the agent may not read the provider that has this machine's name.
var ErrNameNotCovered = errors.New("the agent's token does not cover the existing provider that has this machine's name")

// HostError means that the cluster has a host that may or may not be this machine.
// Nothing was changed. Set hardware.Options.Adopt to declare that it is this machine.
type HostError struct {
	// Host is this machine's name. Name and UUID identify the conflicting provider.
	Host, Name, UUID string
	// These fields report which identifiers the machine and the provider share. If they are different
	// hosts, this machine needs its own name or identity.
	SameIdentity, SameName, SameHardware bool
	// Machine is a short fingerprint that distinguishes this machine from others.
	Machine string
	// Taken means that the conflicting provider belongs to another host, and is not to be adopted.
	Taken bool
	// Why explains why the two may be different hosts.
	Why string
}

// Error implements error.
func (e *HostError) Error() string {
	return fmt.Sprintf("this host, %s, might be a different machine from the provider %s (%s): %s", e.Host, e.Name, e.UUID, e.Why)
}

// checkIdentity returns nil if the provider current is this host, and otherwise an
// error that explains the doubt.
func checkIdentity(self wire.PopulateProvider, current client.ProviderData, found, stored []string) *HostError {
	e := &HostError{
		Host: self.Name, Name: current.Name, UUID: current.UUID, Machine: fingerprint(self),
		SameIdentity: current.UUID == self.UUID, SameName: current.Name == self.Name,
	}
	owner := hostID(current.Resources)
	ownedByUUID := owner == "" && current.UUID == self.UUID
	ownedByUs := owner == self.UUID || ownedByUUID
	switch {
	case !ownedByUs && e.SameIdentity:
		e.Why = "another machine has taken over the provider"
	case !ownedByUs && e.SameName:
		e.Why = "the provider has this host's name, but was published under another machine-id. Either this host was reinstalled, or two hosts have the same name"
	case !ownedByUs:
		e.SameHardware = true
		e.Why = "the provider has this machine's hardware, but a different name and machine-id. Either this host was reinstalled, or two agents publish one machine"
	case !e.SameName:
		e.SameIdentity = true
		e.Why = "both have the same machine-id. Either " + current.Name + " was renamed to " + self.Name + ", or one of the two was cloned from the other"
	case !sameMachine(found, stored):
		e.SameIdentity = true
		e.Why = "both have the same name and machine-id, but no hardware in common. Either all hardware was replaced, or one of the two was cloned from the other"
	default:
		return nil
	}
	return e
}

// fingerprint returns a short hash that differs between cloned machines if their
// hardware identifiers differ.
func fingerprint(self wire.PopulateProvider) string {
	text := strings.Join(idsOf(self.Resources), " ")
	return uuid.NewSHA1(uuid.Nil, []byte(text+" "+self.Name)).String()[:6]
}

// sameMachine reports whether two sets of hardware identifiers may belong to one
// machine. A set without identifiers matches any other. The mainboard UUID is only
// a fallback, because entire series of boards share one.
func sameMachine(a, b []string) bool {
	var strong, board [2][]string
	for i, ids := range [][]string{a, b} {
		for _, id := range ids {
			switch kind, _, _ := strings.Cut(id, ":"); kind {
			case hardware.KindHost:
			case hardware.KindBoard:
				board[i] = append(board[i], id)
			default:
				strong[i] = append(strong[i], id)
			}
		}
	}
	if len(strong[0]) > 0 && len(strong[1]) > 0 {
		return intersects(strong[0], strong[1])
	}
	return len(board[0]) == 0 || len(board[1]) == 0 || intersects(board[0], board[1])
}

// findHost returns the provider that stands, or may stand, for this machine, if that is not simply the
// one with its UUID and name. The host may have been renamed, adopted, or published under another
// machine-id or a substitute UUID. The result is zero for a new host.
func findHost(ctx context.Context, c *client.Client, self wire.PopulateProvider, o hardware.Options) (wire.Provider, error) {
	named, namedErr := c.Provider(ctx, self.Name)
	code := client.CodeOf(namedErr)
	switch {
	case namedErr == nil && hostID(named.Resources) == self.UUID:
		return named, nil // whatever other providers list
	case namedErr != nil && code != wire.CodeProviderNotFound && code != wire.CodeForbidden:
		return wire.Provider{}, namedErr
	}
	switch holder, err := findByUUID(ctx, c, self.UUID); {
	case err != nil || holder.UUID != "":
		return holder, err
	case code == wire.CodeForbidden:
		return wire.Provider{}, fmt.Errorf("%w: provider %s: %w", ErrNameNotCovered, self.Name, namedErr)
	case namedErr == nil:
		return named, nil
	}
	ids := idsOf(self.Resources)
	for _, id := range ids {
		isHostID := kindOf(id) == hardware.KindHost
		if !isHostID && o.Identity != "" { // an explicit identity declares a separate host
			continue
		}
		p, err := findByIdentifier(ctx, c, id, func(p wire.Provider) bool {
			return hostID(p.Resources) != "" && (isHostID || sameMachine(ids, idsOf(p.Resources)))
		})
		if err != nil || p.UUID != "" {
			return p, err
		}
	}
	return wire.Provider{}, nil
}

// findByUUID returns the provider that has the machine's derived UUID, unless it belongs to another host
// and does not list this machine's identity.
func findByUUID(ctx context.Context, c *client.Client, id string) (wire.Provider, error) {
	holder, err := c.Provider(ctx, id)
	switch code := client.CodeOf(err); {
	case code == wire.CodeProviderNotFound:
		return wire.Provider{}, nil
	case code == wire.CodeForbidden:
		return findByIdentifier(ctx, c, hardware.KindHost+":"+id, func(p wire.Provider) bool { return p.UUID == id })
	case err != nil || hostID(holder.Resources) == id:
		return holder, err
	}
	if taken, err := usedByOtherHost(ctx, c, id); err != nil || taken {
		return wire.Provider{}, err
	}
	return holder, nil // published by an agent that recorded no identifiers
}

// findByIdentifier returns the first provider that lists a hardware identifier and is accepted, or zero.
func findByIdentifier(ctx context.Context, c *client.Client, id string, accept func(wire.Provider) bool) (wire.Provider, error) {
	for p, err := range c.Providers(ctx, client.ProviderFilter{ResourceClass: hardware.ClassID, Device: id}) {
		if client.CodeOf(err) == wire.CodeClassNotFound {
			break // no host lists identifiers
		}
		if err != nil || accept(p) {
			return p, err
		}
	}
	return wire.Provider{}, nil
}

// loadTree is like loadHost, but does not check the host's identity.
func loadTree(ctx context.Context, c *client.Client, self wire.PopulateProvider, o hardware.Options) (*client.Tree, string, error) {
	t := client.NewTree(c)
	err := t.LoadSubtree(ctx, self.UUID)
	if err == nil {
		if current, err := t.Data(self.UUID); err != nil || current.Name == self.Name {
			return t, self.UUID, err
		}
	} else if code := client.CodeOf(err); code != wire.CodeProviderNotFound && code != wire.CodeForbidden {
		return nil, "", err
	}
	t = client.NewTree(c)
	found, err := findHost(ctx, c, self, o)
	if err != nil || found.UUID == "" {
		return t, "", err
	}
	if err = t.LoadSubtree(ctx, found.UUID); client.CodeOf(err) == wire.CodeForbidden {
		ids := idsOf(self.Resources)
		shared := slices.DeleteFunc(idsOf(found.Resources), func(id string) bool { return !slices.Contains(ids, id) })
		err = fmt.Errorf("%w: provider %s (%s) lists %s: %w", ErrNotCovered, found.Name, found.UUID, strings.Join(shared, ", "), err)
	}
	return t, found.UUID, err
}

// loadHost returns the host's current tree and its UUID in the cluster. The UUID is
// empty for a new host.
func loadHost(ctx context.Context, c *client.Client, wanted []wire.PopulateProvider, o hardware.Options) (*client.Tree, string, error) {
	t, root, err := loadTree(ctx, c, wanted[0], o)
	if err != nil || root == "" {
		return t, "", err
	}
	current, err := t.Data(root)
	if err != nil {
		return nil, "", err
	}
	if o.Adopt {
		return t, root, checkNameFree(ctx, c, wanted[0], current)
	}
	stored, err := storedIDs(t, root)
	if err != nil {
		return nil, "", err
	}
	e := checkIdentity(wanted[0], current, allIDs(wanted), stored)
	if e == nil {
		return t, root, nil
	}
	if e.SameName && hostID(current.Resources) == "" {
		host, err := enclosingHost(ctx, c, current.Parent)
		if err != nil {
			return nil, "", err
		}
		if host != "" && strings.HasPrefix(current.Name, host+"_") {
			e.Taken, e.Why = true, "the provider has this host's name, but is a part of host "+host+". Rename one of the two"
		}
	}
	return nil, "", e
}

// checkNameFree returns a *HostError if another provider has the name that the
// adopted one needs.
func checkNameFree(ctx context.Context, c *client.Client, self wire.PopulateProvider, current client.ProviderData) error {
	if current.Name == self.Name {
		return nil
	}
	other, err := c.Provider(ctx, self.Name)
	switch {
	case client.CodeOf(err) == wire.CodeProviderNotFound:
		return nil
	case err != nil:
		return err
	}
	return &HostError{
		Host: self.Name, Name: other.Name, UUID: other.UUID, SameName: true, Machine: fingerprint(self), Taken: true,
		Why: "this host is known as " + current.Name + " (" + current.UUID + "), and can't take the name of another host",
	}
}

// loadParent returns a tree that includes the host's desired parent, and the
// parent's UUID. The UUID is empty if the host is a root.
func loadParent(ctx context.Context, c *client.Client, t *client.Tree, root, parent string) (*client.Tree, string, error) {
	var current client.ProviderData
	if root != "" {
		var err error
		if current, err = t.Data(root); err != nil {
			return nil, "", err
		}
	}
	if parent == "" {
		return t, current.Parent, nil
	}
	parentProvider, err := c.Provider(ctx, parent)
	if err != nil {
		return nil, "", err
	}
	if root != "" && current.Parent == parentProvider.UUID {
		return t, parentProvider.UUID, nil
	}
	t = client.NewTree(c)
	if err := t.LoadSubtree(ctx, parentProvider.UUID); err != nil {
		return nil, "", err
	}
	if root != "" && !t.Exists(root) {
		if err := t.LoadSubtree(ctx, root); err != nil {
			return nil, "", err
		}
	}
	return t, parentProvider.UUID, nil
}
