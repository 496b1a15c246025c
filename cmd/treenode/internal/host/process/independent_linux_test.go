package process

import "testing"

func TestIsIndependent(t *testing.T) {
	for _, c := range []struct {
		name               string
		leadsSession, want bool
	}{
		{WaiterName, true, true},
		{SubmittedName, true, true},
		{WatchdogName, true, true},
		{WaiterName, false, false}, // a script of that name
		{SupervisorName, true, false},
		{"treenode", true, false},
	} {
		if got := (process{name: c.name, leadsSession: c.leadsSession}).isIndependent(); got != c.want {
			t.Errorf("%+v: got %v, want %v", c, got, c.want)
		}
	}
}
