package strictjson

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/wire"
)

// repeated returns a body of about size bytes, in which items replace the %s of outer. Each # is an item's number.
func repeated(outer, item string, size int) []byte {
	var items bytes.Buffer
	for i := 0; items.Len() < size-len(outer)-2*len(item); i++ {
		items.WriteString("," + strings.ReplaceAll(item, "#", fmt.Sprint(i)))
	}
	return fmt.Appendf(nil, outer, items.Bytes()[1:])
}

func TestTinyValuesAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		outer, item string
		size        int
		into        any
	}{
		"questions":            {`{"questions":[%s]}`, `{}`, wire.BodyBytesMax, &wire.Fit{}},
		"questions in a batch": {`{"questions":[%s]}`, `{}`, wire.BodyBytesMax / wire.TogetherMax, &wire.Fit{}},
		"groups":               {`{"groups":[%s]}`, `{}`, wire.BodyBytesMax, &wire.Question{}},
		"lists":                {`{"same_subtree":[%s]}`, `[]`, wire.BodyBytesMax, &wire.Question{}},
		"maps":                 {`{"inventories":{%s}}`, `"#":{"A":{"total":1}}`, wire.BodyBytesMax, &wire.Reshape{}},
	} {
		body := repeated(c.outer, c.item, c.size)
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		err := Decode(body, c.into)
		runtime.GC()
		runtime.ReadMemStats(&after)
		if err == nil || err.Code != wire.CodeTooLarge {
			t.Errorf("%s: got %v, want too_large", name, err)
		}
		if got, limit := int64(after.HeapAlloc)-int64(before.HeapAlloc), int64(min(64*c.size, 128<<20)); got > limit {
			t.Errorf("%s: got values of %d bytes, want at most %d", name, got, limit)
		}
		runtime.KeepAlive(c.into)
		runtime.KeepAlive(body)
	}
}

// Valid bodies are accepted even with very short names.
func TestDenseBodiesAreAccepted(t *testing.T) {
	for name, c := range map[string]struct {
		outer, item string
		size        int
		into        any
	}{
		"45,000 providers": {`{"providers":[%s]}`, `{"name":"a#","parent":"n","inventories":{"VCPU":{"total":1}}}`, 3 << 20, &wire.Populate{}},
		"reshape":          {`{"inventories":{%s},"consumers":[]}`, `"h#":{"VCPU":{"total":1}}`, 2 << 20, &wire.Reshape{}},
		"questions":        {`{"questions":[%s]}`, `{"groups":[{"resources":{"VCPU":1}}]}`, 1 << 20, &wire.Fit{}},
		"operations":       {`{"ops":[%s]}`, `{"create_provider":{"name":"a#"}}`, 300 << 10, &wire.Txn{}},
		"names":            {`{"avoid":[%s]}`, `"h#"`, 4 << 20, &wire.Question{}},
	} {
		if err := Decode(repeated(c.outer, c.item, c.size), c.into); err != nil {
			t.Errorf("%s: got %v, want no error", name, err)
		}
	}
}
