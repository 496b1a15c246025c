package proc

import (
	"maps"
	"testing"
)

func TestParseStat(t *testing.T) {
	const line = "70 (a) Z 1 (b) Z 60 61 62 0 -1 64 11 12 13 14 15 16 17 18 20 0 1 0 12345 21 22 23 24 25 26 27 28 29 30 4096 16386 0\n"
	want := Stat{Name: "a) Z 1 (b", State: 'Z', Parent: 60, Session: 62, Flags: 64, Exited: true, Started: 12345, Ignored: 4096, Caught: 16386}
	if got, ok := ParseStat([]byte(line)); !ok || got != want {
		t.Errorf("got %+v, %t; want %+v", got, ok, want)
	}
	if got, ok := ParseStat([]byte(line[:len(line)/2])); ok {
		t.Errorf("got %+v from half a line, want nothing", got)
	}
}

func TestFields(t *testing.T) {
	got := Fields([]byte("Name:\tUid: 0\nUid:\t7\t8\nmodel name\t: first\nmodel name\t: second"))
	if want := map[string]string{"Name": "Uid: 0", "Uid": "7\t8", "model name": "first"}; !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
