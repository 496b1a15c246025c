package jobid

import (
	"testing"

	"github.com/google/uuid"
)

func TestConsumersOfOneJobShareItsID(t *testing.T) {
	id := New()
	first, second := Consumer(id, "a"), Consumer(id, "b")
	if first == second || first != Consumer(id, "a") {
		t.Errorf("the seeds a, b and a gave %s, %s and %s; want one UUID for each seed", first, second, Consumer(id, "a"))
	}
	for _, consumer := range []string{first, second} {
		if got, ok := Chosen(uuid.MustParse(consumer)); !ok || got != id || Of(consumer) != id {
			t.Errorf("%s has the chosen ID %q and the ID %q, want %s", consumer, got, Of(consumer), id)
		}
	}
}

func TestOtherUUIDsHaveNoChosenID(t *testing.T) {
	for _, consumer := range []string{"53999fda-10b5-5000-8000-000000000001", "53999fda-0000-8000-8000-000000000001"} {
		if got, ok := Chosen(uuid.MustParse(consumer)); ok {
			t.Errorf("Chosen(%s) = %s, want none", consumer, got)
		}
	}
}

func TestValid(t *testing.T) {
	for s, want := range map[string]bool{New(): true, "53999fda": true, "": false, "53999fd": false, "5399xfda": false, "53999FDA": false} {
		if got := Valid(s); got != want {
			t.Errorf("Valid(%q) = %v, want %v", s, got, want)
		}
	}
}
