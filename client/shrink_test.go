package client

import (
	"reflect"
	"runtime"
	"testing"

	"github.com/segmentio/encoding/json"

	"github.com/treenode/treenode/transport/wire"
)

// The test must not be parallel, because it measures the heap.
func TestDecodedMapsKeepLittleMemory(t *testing.T) {
	const copies, minSaved = 1000, 3000 // in bytes; a map for 64 keys takes over 4,000
	ids := map[string][]string{"CUSTOM_IP": {"10.8.0.2"}}
	consumer := wire.Consumer{Allocations: []wire.Allocation{{Provider: "net", IDs: ids}}}
	for _, want := range []any{
		&wire.Consumers{Consumers: []wire.Consumer{consumer}},
		&wire.ConsumerAnswer{Consumer: consumer},
		&wire.Providers{Providers: []wire.Provider{{AggregateNames: map[string]string{"1": "rack"}}}},
		&wire.Candidate{Groups: ids},
	} {
		body, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		size := func(unmarshal func([]byte, any) error) int64 {
			kept := make([]any, copies)
			before := heapBytes()
			for i := range kept {
				kept[i] = reflect.New(reflect.TypeOf(want).Elem()).Interface()
				if err := unmarshal(body, kept[i]); err != nil {
					t.Fatal(err)
				}
			}
			n := (heapBytes() - before) / copies
			if got, _ := json.Marshal(kept[0]); string(got) != string(body) {
				t.Errorf("got %s after decoding, want %s", got, body)
			}
			runtime.KeepAlive(kept)
			return n
		}
		if got, unshrunk := size(decode), size(json.Unmarshal); unshrunk-got < minSaved {
			t.Errorf("%T: got %d bytes, want at least %d less than the decoder's own %d", want, got, minSaved, unshrunk)
		}
	}
}

func heapBytes() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc) //nolint:gosec // far below the limit
}
