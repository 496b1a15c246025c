package fsm

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// goldenOrigins are those of four commands. Like the files, they never change.
func goldenOrigins() []*Origin {
	return []*Origin{
		{User: "nova", Project: "service", Action: "placement:allocations:update", Request: "req-1"},
		nil,
		{User: "root", System: true, Action: "placement:traits:update"},
		{User: "nova", Project: "service", Action: "placement:allocations:update", Request: "req-2"},
	}
}

func originsOf(t *testing.T, e Entry) []*Origin {
	t.Helper()
	all := make([]*Origin, len(e.Commands))
	for i := range all {
		o, known, err := e.Origin(i)
		if err != nil {
			t.Fatal(err)
		}
		if known {
			all[i] = &o
		}
	}
	return all
}

// A caller with two commands is encoded once.
func TestCallersAreDeduplicatedInEntry(t *testing.T) {
	entry := EncodeOrigins(start, [][]byte{{1}, {2}, {3}, {4}}, goldenOrigins())
	if n := bytes.Count(entry, []byte("nova")); n != 1 {
		t.Errorf("the same asker is in the entry %d times", n)
	}
	e, err := DecodeEntry(entry)
	if err != nil || !reflect.DeepEqual(originsOf(t, e), goldenOrigins()) {
		t.Errorf("read %+v, %v", e, err)
	}
	for n := range entry {
		if _, err := DecodeEntry(entry[:n]); err == nil {
			t.Fatalf("the first %d of %d bytes were taken for an entry", n, len(entry))
		}
	}
}

// clientOrigins returns origins with client addresses, and one without.
func clientOrigins() []*Origin {
	return []*Origin{
		{User: "nova", Request: "req-1", Client: "192.0.2.7", GlobalRequest: "req-a"},
		{User: "nova", Request: "req-2", Client: "192.0.2.7"},
		{User: "nova", Request: "req-3"},
		{User: "nova", Request: "req-4", GlobalRequest: "req-a"},
	}
}

// An origin with a client address uses originFormClient. One without keeps the form that older members
// write.
func TestOriginsWithClients(t *testing.T) {
	entry := EncodeOrigins(start, [][]byte{{1}, {2}, {3}, {4}}, clientOrigins())
	if n := bytes.Count(entry, []byte("192.0.2.7")); n != 1 {
		t.Errorf("the same asker is in the entry %d times", n)
	}
	e, err := DecodeEntry(entry)
	if err != nil || !reflect.DeepEqual(originsOf(t, e), clientOrigins()) {
		t.Errorf("read %+v, %v", e, err)
	}
	for _, o := range clientOrigins() {
		form := byte(2)
		if o.Client == "" && o.GlobalRequest == "" {
			form = 1
		}
		if b := o.Encode(); b[0] != form {
			t.Errorf("%+v has form %d, want %d", o, b[0], form)
		}
		if back, err := DecodeOrigin(o.Encode()); err != nil || back != *o {
			t.Errorf("%+v is read as %+v, %v", o, back, err)
		}
	}
}

// Before RulesExpiredClaims, origins affect neither the state, the results, nor the request table.
func TestOriginsChangeNothing(t *testing.T) {
	with, without := New(nil), New(nil)
	commands := [][]byte{
		encoded(t, requestID(start, 1), txn(tree.CreateTrait{Trait: "CUSTOM_A"})),
		encoded(t, requestID(start, 2), txn(tree.CreateTrait{Trait: "NOT_CUSTOM"})),
		encoded(t, requestID(start, 1), txn(tree.CreateTrait{Trait: "CUSTOM_A"})),
		encoded(t, requestID(start, 2), txn(tree.CreateTrait{Trait: "CUSTOM_B"})),
	}
	for index := uint64(1); index <= 2; index++ { // the second time all are repeated
		a, errA := with.Apply(index, EncodeOrigins(start, commands, goldenOrigins()))
		b, errB := without.Apply(index, EncodeBatch(start, commands))
		if errA != nil || errB != nil || !reflect.DeepEqual(withoutTouched(a), withoutTouched(b)) {
			t.Fatalf("with origins %+v, %v\nwithout %+v, %v", a, errA, b, errB)
		}
		if !a[2].Replayed || a[3].Refused == nil || a[3].Refused.Code != tree.CodeRequestIDReused {
			t.Errorf("results %+v: another origin made another request of it", a)
		}
	}
	if !bytes.Equal(snapshot(t, with.View()), snapshot(t, without.View())) {
		t.Error("the snapshots differ")
	}
}

// Before RulesExpiredClaims, an unknown origin form affects only that origin. A malformed entry fails to decode.
func TestUnreadableOrigins(t *testing.T) {
	command := encoded(t, requestID(start, 1), txn(tree.CreateTrait{Trait: "CUSTOM_A"}))
	later := EncodeOrigins(start, [][]byte{command}, []*Origin{{User: "somebody"}})
	later = bytes.Replace(later, []byte("\x01\x08somebody"), []byte("\x04\x08somebody"), 1)
	e, err := DecodeEntry(later)
	if err != nil {
		t.Fatal(err)
	}
	if _, known, err := e.Origin(0); known || err == nil {
		t.Errorf("an unknown form was read: %v, %v", known, err)
	}
	if results, err := New(nil).Apply(1, later); err != nil || len(results) != 1 || results[0].Refused != nil {
		t.Errorf("it was applied as %+v, %v", results, err)
	}
	j := newTestLog(t, nil)
	j.level(LevelLab)
	if _, err := j.m.Apply(j.m.View().Index+1, later); err == nil {
		t.Error("under RulesExpiredClaims it was applied, want a halt")
	}
	for what, bad := range map[string]*Entry{
		"no origin of a command": {Kind: KindOrigins, At: start, Commands: [][]byte{command}},
		"an asker that is not there": {Kind: KindOrigins, At: start, Commands: [][]byte{command},
			origins: []originRef{{caller: 1}}},
	} {
		c := &codec{}
		bad.Kind = KindOrigins
		c.entry(bad)
		if c.err == nil {
			t.Errorf("%s: it was written", what)
		}
	}
}

func TestOriginBounds(t *testing.T) {
	for _, o := range []Origin{
		{User: strings.Repeat("u", 256)}, {Project: strings.Repeat("p", 256)},
		{Action: strings.Repeat("a", 129)}, {Request: strings.Repeat("r", 129)},
		{Client: strings.Repeat("c", 65)}, {GlobalRequest: strings.Repeat("r", 129)},
	} {
		if _, err := DecodeOrigin(o.Encode()); err == nil || o.Check() == nil {
			t.Errorf("%+v is within bounds", o)
		}
	}
}

func FuzzDecodeOrigin(f *testing.F) {
	for _, o := range append(goldenOrigins(), clientOrigins()...) {
		if o != nil {
			f.Add(o.Encode())
		}
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		bounded(t, b, 64<<10, func() {
			o, err := DecodeOrigin(b)
			if err != nil {
				return
			}
			if again := o.Encode(); !bytes.Equal(again, b) {
				t.Errorf("%x is read, but written as %x", b, again)
			}
		})
	})
}

func storedOrigins() []*Origin {
	ann := Origin{User: "ann", Project: "ml", Action: tree.WriteOwnClaims, Request: "req-1", Client: "192.0.2.7", Token: tree.TokenHash{1, 31: 2}, Roles: "user,reader"}
	return []*Origin{&ann, nil, {User: "root", System: true, Token: tree.TokenHash{3}, Roles: "admin"}, &ann}
}

// A request ID from before the upgrade has no user, and a later one has.
func TestRequestIDsBelongToUsersFromLevel9(t *testing.T) {
	j := newTestLog(t, nil)
	send := func(user string, commands ...[]byte) Result {
		t.Helper()
		j.index++
		results, err := j.m.Apply(j.index, EncodeOrigins(start, commands, slices.Repeat([]*Origin{{User: user}}, len(commands))))
		if err != nil {
			t.Fatal(err)
		}
		return results[0]
	}
	for n, level := range []int{LevelOwnHolds, LevelLab} {
		j.level(level)
		id, q := requestID(start, 100+n), RequestFingerprint{1}
		command := encoded(t, id, txn(tree.CreateTrait{Trait: "CUSTOM_" + strconv.Itoa(n)}))
		send("ann", command, q.Marker(id, command))
		j.level(LevelLab)
		for user, want := range map[string]bool{"ann": true, "bob": level < LevelLab} {
			asked, _, err := j.m.View().ForUser(user).LookUpRequest(id, q)
			request := fmt.Sprintf("a request of level %d, repeated by %s", level, user)
			if err != nil {
				t.Fatalf("%s: got %v, want no error", request, err)
			}
			equal(t, request+": replayed by LookUpRequest", asked.Replayed, want)
			equal(t, request+": executed", j.m.View().ForUser(user).Executed(id, command), want)
			equal(t, request+": replayed by Apply", send(user, command).Replayed, want)
		}
	}
}
