package process

import (
	"fmt"
	"strings"
	"testing"
)

// statLine returns the content of /proc/70/stat for a child of process 60.
func statLine(name string, state byte, session, flags, threads int) string {
	return fmt.Sprintf("70 (%s) %c 60 61 %d 0 -1 %d 11 12 13 14 15 16 17 18 20 0 %d 0 12345 21 22 23 24 25 26 27 28 29 30 4096 16386 0 0 0 17\n",
		name, state, session, flags, threads)
}

// A job chooses the names of its processes. No name may hide a process, or give it another parent.
func TestStatIsParsedWhateverTheName(t *testing.T) {
	for name, shown := range map[string]string{
		"python": "python", "": "", "two words": "two words", "(sd-pam)": "(sd-pam)", "train (1).sh": "train (1).sh",
		") Z 1 1 1": ") Z 1 1 1", "((": "((", "a\nb\x1b": "a?b?",
	} {
		want := process{pid: 70, parent: 60, started: 12345, name: shown, state: 'S', ignored: 4096, caught: 16386}
		if got, ok := parseStat(70, []byte(statLine(name, 'S', 62, 0, 1))); !ok || got != want {
			t.Errorf("%q: got %+v, %t; want %+v", name, got, ok, want)
		}
	}
}

func TestStatShowsExitsSessionsAndForks(t *testing.T) {
	type traits struct{ exited, leadsSession, isFork bool }
	for line, want := range map[string]traits{
		statLine("zombie", stateZombie, 62, 0, 1):        {exited: true},
		statLine("thread left", stateZombie, 62, 0, 2):   {},
		statLine("stopped", stateStopped, 62, 0, 1):      {},
		statLine("leader", 'S', 70, 0, 1):                {leadsSession: true},
		statLine("fork", 'R', 62, pfForkNoExec|0x100, 1): {isFork: true},
		statLine("other flag", 'R', 62, 0x100, 1):        {},
	} {
		p, ok := parseStat(70, []byte(line))
		if got := (traits{p.exited, p.leadsSession, p.isFork}); !ok || got != want {
			t.Errorf("%q: got %+v, %t; want %+v", line, got, ok, want)
		}
	}
}

func TestDamagedStatIsRejected(t *testing.T) {
	whole := statLine("python", 'S', 62, 0, 1)
	for _, line := range []string{"", whole[:strings.Index(whole, "16386")], strings.Replace(whole, ")", "", 1), strings.Replace(whole, " 60 ", " x ", 1)} {
		if got, ok := parseStat(70, []byte(line)); ok {
			t.Errorf("%q: got %+v, want no process", line, got)
		}
	}
}
