package audit

import (
	"slices"
	"testing"
)

func TestActionsOfIDs(t *testing.T) {
	value := func(kind, before, after string) Value {
		return Value{Kind: kind, Provider: "pool", Consumer: "job", Class: "CUSTOM_VLAN", Before: before, After: after}
	}
	for want, values := range map[string][]Value{
		claimed:  {value("allocation", "", "1"), value("id", "", "100")},
		resized:  {value("allocation", "1", "2"), value("id", "", "101")},
		changed:  {value("id", "100", ""), value("id", "", "101")},
		released: {value("allocation", "1", ""), value("id", "100", "")},
	} {
		if got := summarize(values); !slices.Equal(got, []string{want}) {
			t.Errorf("%+v: got the actions %q, want %q", values, got, want)
		}
	}
}
