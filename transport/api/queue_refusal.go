package api

import (
	"fmt"
	"strings"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/transport/policy"
	"github.com/treenode/treenode/transport/wire"
)

// refuseDevices tells the leader's queue that the holder of a new claim can't use some of its devices, or
// that they have become usable. It writes nothing to the log.
func (c *call) refuseDevices() (response, error) {
	var body wire.RefusalRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	refusal, rejected := parseRefusal(body)
	if rejected != nil {
		return response{}, rejected
	}
	refusal.Caller = c.out.identity.User
	if caller := c.caller(); caller.Confined() {
		refusal.Project, refusal.User = caller.Owner()
	}
	if c.action == policy.WriteOwnJobs && len(refusal.Free) == 0 {
		if err := c.requireEarlierJob(refusal.Consumer); err != nil {
			return response{}, err
		}
	}
	live, err := c.live(c.r.Context(), cluster.LiveRequest{Refusal: refusal})
	switch {
	case err != nil && wireError(err).Code != wire.CodeNotReady:
		return response{}, err
	case !live.Refused: // with the code of a node that lacks the route, so that the client falls back at once
		return response{}, reject(wire.CodeNotFound, "", "this route is available only after the leader is upgraded")
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err != nil {
		return response{}, err
	}
	return response{body: wire.RefusalAnswer{Ticket: live.Ticket, MayMarkUnused: view.Tree.Rules() >= tree.RulesSeventh}}, nil
}

// requireEarlierJob returns an error unless the caller could release the claim. The leader's queue does
// not know when a token was revoked.
func (c *call) requireEarlierJob(consumer tree.UUID) error {
	view, err := c.s.node.Read(c.r.Context(), cluster.Stale, 0)
	if err == nil && view.Tree.CheckClaim(c.caller(), consumer) != nil {
		return c.route.forbiddenFor(c.s.policy, c.out.identity)
	}
	return err
}

func parseRefusal(body wire.RefusalRequest) (_ *cluster.Refusal, rejected *wire.Error) {
	switch {
	case len(body.Devices) > 0 && len(body.Free) > 0:
		return nil, reject(wire.CodeInvalid, "free", "the fields \"devices\" and \"free\" can't be combined")
	case len(body.Devices)+len(body.Free) > wire.MaxRefusedDevices:
		return nil, reject(wire.CodeInvalid, "devices", "the request can list at most %d devices", wire.MaxRefusedDevices)
	}
	r := &cluster.Refusal{Ticket: shortText(body.Ticket)}
	r.Consumer, rejected = parseUUID("consumer", body.Consumer)
	if rejected != nil {
		return nil, rejected
	}
	for i, d := range body.Devices {
		id, rejected := parseUUID(fmt.Sprintf("devices[%d].provider", i), d.Provider)
		if rejected != nil {
			return nil, rejected
		}
		r.Devices = append(r.Devices, cluster.Withheld{Provider: id, Reason: shortText(d.Reason)})
	}
	r.Free, rejected = parseUUIDList("free", body.Free)
	return r, rejected
}

func parseUUIDList(field string, texts []string) (ids []tree.UUID, _ *wire.Error) {
	for i, text := range texts {
		id, rejected := parseUUID(fmt.Sprintf("%s[%d]", field, i), text)
		if rejected != nil {
			return nil, rejected
		}
		ids = append(ids, id)
	}
	return ids, nil
}

// shortText cuts a description to the length of a claim's details, and removes NUL.
func shortText(text string) string {
	return strings.ToValidUTF8(strings.ReplaceAll(text[:min(len(text), tree.MaxDetailBytes)], "\x00", ""), "")
}
