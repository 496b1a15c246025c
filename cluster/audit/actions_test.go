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

func TestSummarizeConditions(t *testing.T) {
	value := func(kind, provider, before, after string) Value {
		return Value{Kind: kind, Provider: provider, Consumer: "web", Class: "VCPU", Before: before, After: after}
	}
	const fast = "trait=CUSTOM_FAST"
	for want, values := range map[string][]Value{
		claimed: {value("allocation", "a", "", "1"), value("conditions", "a", "", fast)},
		changed: {value("conditions", "a", "", fast)},
		moved:   {value("allocation", "a", "1", ""), value("allocation", "b", "", "1"), value("conditions", "a", fast, ""), value("conditions", "b", "", fast)},
	} {
		if got := summarize(values); !slices.Equal(got, []string{want}) {
			t.Errorf("%+v: got the actions %q, want %q", values, got, want)
		}
	}
}
