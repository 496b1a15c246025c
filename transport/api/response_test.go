package api

import (
	"math/rand/v2"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/treenode/treenode/transport/wire"
)

// encodeResult matches encoding/json for any result.
func TestEncodeResult(t *testing.T) {
	seed := uint64(time.Now().UnixNano()) //nolint:gosec // any number will do
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0)) //nolint:gosec // of a test
	generations := func() (all []wire.Generation) {
		for range random.IntN(3) {
			all = append(all, wire.Generation{UUID: uuid.NewString(), Generation: random.Uint64()})
		}
		return all
	}
	byHand := 0
	for range 2000 {
		r := wire.Result{
			State: wire.State{Index: random.Uint64(), Revision: random.Uint64N(9)}, RequestID: uuid.NewString(),
			Providers: generations(), Consumers: generations(),
		}
		for range random.IntN(3) {
			r.Created = append(r.Created, uuid.NewString())
		}
		switch random.IntN(16) {
		case 0:
			r.Replayed = true
		case 1:
			r.Omitted = 1
		case 2:
			r.DryRun = true
		case 3:
			r.Changes = []wire.Change{}
		case 4:
			r.MoreChanges = 1
		case 5:
			r.OutOfService = []wire.Outage{{}}
		case 6:
			r.Chosen = []wire.Chosen{{}}
		}
		text := encodeResult(&r)
		if text == nil {
			continue
		}
		byHand++
		w := httptest.NewRecorder()
		if err := (&responseWriter{ResponseWriter: w}).sendJSON(200, r); err != nil {
			t.Fatal(err)
		}
		if w.Body.String() != string(text) {
			t.Fatalf("got  %swant %s", text, w.Body)
		}
	}
	if byHand < 1000 {
		t.Errorf("only %d were written by hand", byHand)
	}
}
