package api

import (
	"strconv"

	"github.com/treenode/treenode/transport/wire"
)

// encodeResult encodes a typical result as encoding/json would, and returns nil for a result with
// uncommon fields. It exists because encoding/json would dominate the cost of the response.
func encodeResult(r *wire.Result) []byte {
	if r.Replayed || r.DryRun || r.Omitted != 0 || r.MoreChanges != 0 || r.Changes != nil || r.OutOfService != nil || r.Chosen != nil {
		return nil
	}
	const typicalBytes = 256
	b := strconv.AppendUint(append(make([]byte, 0, typicalBytes), `{"index":`...), r.Index, 10)
	b = strconv.AppendUint(append(b, `,"revision":`...), r.Revision, 10)
	b = append(append(append(b, `,"request_id":"`...), r.RequestID...), '"')
	for i, created := range r.Created { // all strings here are UUIDs and need no escaping
		separator := `","`
		if i == 0 {
			separator = `,"created":["`
		}
		b = append(append(b, separator...), created...)
	}
	if len(r.Created) > 0 {
		b = append(b, `"]`...)
	}
	b = appendGenerations(b, `,"providers":`, r.Providers)
	b = appendGenerations(b, `,"consumers":`, r.Consumers)
	return append(b, "}\n"...)
}

func appendGenerations(b []byte, name string, all []wire.Generation) []byte {
	if len(all) == 0 {
		return b
	}
	b = append(b, name...)
	separator := byte('[')
	for _, g := range all {
		b = append(append(append(b, separator), `{"uuid":"`...), g.UUID...)
		b = append(strconv.AppendUint(append(b, `","generation":`...), g.Generation, 10), '}')
		separator = ','
	}
	return append(b, ']')
}
