package api

import (
	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/transport/wire"
)

// leaveQueue tells the leader's queue that a client has stopped waiting, and reports the leased claim that the
// client's last request has made, if any. It writes nothing to the log. An older leader ignores the departure.
func (c *call) leaveQueue() (response, error) {
	var body wire.DepartureRequest
	if err := c.decode(&body); err != nil {
		return response{}, err
	}
	id, rejected := parseUUID("request_id", body.RequestID)
	if rejected != nil {
		return response{}, rejected
	}
	departure := &cluster.Departure{RequestID: id, Ticket: shortText(body.Find.Ticket), NoWait: body.Find.WaitSeconds == 0, Caller: c.out.identity.User}
	if _, err := c.live(c.r.Context(), cluster.LiveRequest{Departure: departure}); err != nil {
		return response{}, notFoundIfTooOld(err)
	}
	c.requestID = id // the consumer and the stored result are those of the claim's request
	claim, err := c.leaseMadeBy(body.Find)
	return response{body: claim}, err
}

// leaseMadeBy returns the single leased claim that a request has made, if any, unless it has another holder by now.
func (c *call) leaseMadeBy(f wire.FindClaim) (none wire.DepartureAnswer, _ error) {
	consumers, err := c.claimants(f)
	if err != nil {
		return none, prefixErrorField("find", err)
	}
	if f.LeaseSeconds == 0 || len(consumers) != 1 {
		return none, nil
	}
	fingerprint, err := fingerprintOf(f)
	if err != nil {
		return none, err
	}
	view, err := c.s.node.Read(c.r.Context(), cluster.Linearizable, 0)
	if err != nil {
		return none, err
	}
	consumer := consumers[0].Consumer
	result := c.previousSuccess(view, &findRequest{fingerprint: fingerprint})
	if result == nil || view.Tree.HolderOf(consumer) != result.Revision {
		return none, nil
	}
	return wire.DepartureAnswer{Consumer: consumer.String(), Holder: result.Revision}, nil
}
