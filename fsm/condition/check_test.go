package condition

import (
	"strings"
	"testing"
)

// everyKey has a word of each key. It is stored like this, so it never changes.
const everyKey = "anchor=switch|member_of=a%257Cb%7Cc|trait=X avoid=a avoid=b below=eu gpu_memory_mib=16384 group=my%20cpu in_one=tree in_tree=dc isolate " +
	"member_of=a|b model=a100%7Ch100 not_member_of=c not_root_trait=Y not_trait=Z one_model root_trait=W same_subtree=my%20cpu|switch side=source " +
	"splittable spread=RACK|u too_many trait=A trait=B|A"

func TestCheck(t *testing.T) {
	longest := "group=" + strings.Repeat("x", MaxBytes-len("group="))
	for _, text := range []string{everyKey, longest, "group=a=b", "group=100%25", "anchor=switch"} {
		if err := Check(text); err != nil {
			t.Errorf("Check(%.50q) = %v, want nil", text, err)
		}
	}
	for _, text := range []string{
		"", "-", " isolate", "isolate ", "isolate  splittable", "splittable isolate", "isolate isolate", longest + "x", "group=\xff",
		"colour=red", "isolate=yes", "isolate=", "trait", "trait=", "trait=A|", "not_trait=A|B", "below=a below=b", "side=left", "spread=RACK",
		"gpu_memory_mib=0", "gpu_memory_mib=016", "gpu_memory_mib=+1", "gpu_memory_mib=1|2", "group=100%", "group=a%7cb",
		"anchor", "anchor=x|below=a", "anchor=x|trait=B|trait=A", "anchor=x|anchor=y",
	} {
		if Check(text) == nil {
			t.Errorf("Check(%.50q) = nil, want an error", text)
		}
	}
}

func TestMapReferences(t *testing.T) {
	set := Parse("anchor=switch|in_tree=a|trait=a avoid=a avoid=b avoid=c group=a member_of=b|a")
	got := set.MapReferences(func(key Key, value string) string {
		if key.NamesAggregates() {
			return "site " + value
		}
		return map[string]string{"a": "z", "b": "y", "c": "y"}[value]
	})
	if want := "anchor=switch|in_tree=z|trait=a avoid=y avoid=z group=a member_of=site%20b|site%20a"; got.String() != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if want := "anchor=switch(in_tree=z trait=a) avoid=y avoid=z group=a member_of=site b|site a"; got.Readable() != want {
		t.Errorf("got the readable form %q, want %q", got.Readable(), want)
	}
}

// A text that Check accepts is the only stored form of its set.
func FuzzCheck(f *testing.F) {
	f.Add(everyKey)
	f.Fuzz(func(t *testing.T, text string) {
		if Check(text) != nil {
			return
		}
		rebuilt := Parse(text).MapReferences(func(_ Key, value string) string { return value })
		if rebuilt.String() != text {
			t.Errorf("%q is accepted, but its set is stored as %q", text, rebuilt)
		}
	})
}
