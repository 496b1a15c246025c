package waitqueue

import (
	"strings"
	"testing"
)

func TestTickets(t *testing.T) {
	want := Ticket{12345, gpuUUID(7)}
	if got, err := ParseTicket(want.String()); err != nil || got != want {
		t.Errorf("%v comes back as %v, %v", want, got, err)
	}
	for _, text := range []string{"", "-", "1", "-1-" + gpuUUID(1).String(), "x-" + gpuUUID(1).String(), "1-x", strings.Repeat("9", 99) + "-" + gpuUUID(1).String()} {
		if got, err := ParseTicket(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}
