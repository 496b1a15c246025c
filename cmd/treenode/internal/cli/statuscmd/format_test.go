package statuscmd

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

var now = time.Date(2026, 1, 31, 12, 0, 0, 0, time.UTC)

func lab() *wire.Status {
	eva := &wire.StatusHolder{Consumer: "53999fda-0000-4000-8000-000000000001", User: "eva", Command: "python train.py", PID: 7, Since: now.Add(-130 * time.Minute), Until: new(now.Add(110 * time.Minute))}
	one, two := wire.HostStatus{Name: "gpu-1"}, wire.HostStatus{Name: "gpu-2"}
	for i := range 8 {
		g := wire.GPUStatus{Index: strconv.Itoa(i), Model: "H100 80GB", Count: 1, State: wire.GPUFree}
		if i < 4 {
			g.State, g.Holder, g.Usage = wire.GPUClaimed, eva, &wire.GPUUsage{MemoryMiB: 61 << 10, Utilization: new(int64(96 + i%2*2))}
		} else if i == 4 {
			g.State, g.Usage = wire.GPUUnclaimed, &wire.GPUUsage{MemoryMiB: 12 << 10, Utilization: new(int64)}
			g.Holder = &wire.StatusHolder{User: "bob", Command: "python", PID: 4242, Since: now.Add(-5 * time.Hour)}
		}
		one.GPUs = append(one.GPUs, g)
		two.GPUs = append(two.GPUs, wire.GPUStatus{Index: g.Index, Model: "A100 40GB", Count: 1, State: wire.GPUOutOfService, Reason: "fan broken"})
	}
	return &wire.Status{
		Now: now, Hosts: []wire.HostStatus{one, two},
		Pools: []wire.PoolStatus{{Name: "licences", ResourceClass: "CUSTOM_MATLAB", Capacity: 10, Used: 4, Shares: []wire.PoolShare{{Amount: 4, Holder: *eva}}}},
		Queue: wire.Queue{Claims: []wire.QueuedClaim{
			{ID: "hp2k8w0c4f", Position: 1, User: "ida", Resources: map[string]int64{"PGPU": 8}, Since: now.Add(-12 * time.Minute), Machine: "gpu-1"},
		}},
	}
}

func TestFormat(t *testing.T) {
	const want = `HOST   GPU  MODEL      USER  RUNNING  ENDS      IN USE       ID        COMMAND
gpu-1  0-3  H100 80GB  eva   2h10m    in 1h50m  61 GiB, 97%  53999fda  python train.py
gpu-1  4    H100 80GB  bob   5h       no claim  12 GiB, 0%   -         python (pid 4242)
gpu-1  5-7  H100 80GB  free
gpu-2  0-7  A100 40GB  out of service: fan broken

POOL      CLASS   AMOUNT   USER  RUNNING  ENDS      ID        COMMAND
licences  MATLAB  4        eva   2h10m    in 1h50m  53999fda  python train.py
licences  MATLAB  6 of 10  free

Waiting:
1  ida  8 GPUs  12m  gpu-1 is reserved for this job  ID hp2k8w0c4f
`
	if got := format(lab(), client.StatusFilter{}, layout{}); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestFormatDegraded(t *testing.T) {
	s := lab()
	s.Hosts[0].GPUs[1].Usage = &wire.GPUUsage{MemoryMiB: 61 << 10, At: now.Add(-7 * time.Minute), Stale: true}
	s.Stale, s.LeaderError = true, "no leader responds"
	got := format(s, client.StatusFilter{}, layout{})
	for _, want := range []string{"61 GiB, 97% (7m ago)", "may be out of date", "from the leader: no leader responds"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
}

func TestFormatSaysWhatReleaseKeeps(t *testing.T) {
	for lease, want := range map[int64]bool{0: true, 30: false} {
		gpu := wire.GPUStatus{Holder: &wire.StatusHolder{Consumer: "53999fda-0000-4000-8000-000000000001", LeaseSeconds: lease}}
		status := &wire.Status{Hosts: []wire.HostStatus{{GPUs: []wire.GPUStatus{gpu}}}}
		notes := screen{Status: status, filter: client.StatusFilter{OwnerFilter: client.OwnerFilter{Mine: true}}}.notes()
		if got := strings.Contains(notes, "keeps the claims that never end"); got != want {
			t.Errorf("with a lease of %d s: got the notes %q, want that note: %v", lease, notes, want)
		}
	}
}

func TestFormatLargeFarm(t *testing.T) {
	s := lab()
	s.OmittedHosts, s.Summary = 98, wire.StatusSummary{Hosts: 100, Models: []wire.ModelCount{{Model: "L40S", Total: 800, Free: 800}}}
	if got := format(s, client.StatusFilter{}, layout{}); strings.Contains(got, "H100") || !strings.Contains(got, "L40S") || !strings.Contains(got, "100 hosts are too many") {
		t.Errorf("without a filter:\n%s", got)
	}
	if got := format(s, client.StatusFilter{Hosts: []string{"gpu-*"}}, layout{}); !strings.Contains(got, "H100") || !strings.Contains(got, "2 of 100 hosts") {
		t.Errorf("with a filter:\n%s", got)
	}
}

func TestFormatEscapesUserText(t *testing.T) {
	const text = "a\x1b[2J\r\nb\u202e\u009b"
	s := lab()
	g, pool, waiting := &s.Hosts[0].GPUs[0], &s.Pools[0], &s.Queue.Claims[0]
	for _, field := range []*string{
		&s.Hosts[0].Name, &g.Index, &g.Model, &g.Reason, &g.Holder.User, &g.Holder.Name, &g.Holder.Command, &g.Holder.Project,
		&pool.Name, &pool.Reason, &waiting.User, &waiting.Command, &waiting.Machine, &s.LeaderError,
	} {
		*field = text
	}
	s.OmittedHosts, s.Summary.Users = 1, []wire.UserCount{{User: text}}
	got := format(s, client.StatusFilter{Limit: 2}, layout{wide: true}) + format(&wire.Status{}, client.StatusFilter{User: text}, layout{})
	if strings.ContainsAny(got, "\x1b\r\u202e\u009b") || strings.Contains(got, "\nb") {
		t.Errorf("got %q, want every control character of the fields escaped", got)
	}
}

func TestIndices(t *testing.T) {
	var gpus []wire.GPUStatus
	for index := range strings.FieldsSeq("0 1 3 4:0 4:1 5 6 7") {
		gpus = append(gpus, wire.GPUStatus{Index: index, Count: 1})
	}
	if got := indices(append(gpus, wire.GPUStatus{Count: 2})); got != "0-1,3,4:0-1,5-7,2x" {
		t.Errorf("indices() = %q, want 0-1,3,4:0-1,5-7,2x", got)
	}
}

func TestFormatFitsWidth(t *testing.T) {
	t.Parallel()
	s := lab()
	s.Hosts[0].GPUs[3].Usage = &wire.GPUUsage{MemoryMiB: 9 << 10, Utilization: new(int64), IdleSince: new(now.Add(-2 * time.Hour))}
	s.Hosts[0].GPUs[3].Holder.Command = "python train.py --epochs 100"
	const want = `HOST   GPU  USER  ENDS      IN USE          ID
gpu-1  0-2  eva   in 1h50m  61 GiB, 97%     53999fda
gpu-1  3    eva   in 1h50m  9 GiB, idle 2h  53999fda
gpu-1  4    bob   no claim  12 GiB, 0%      -
gpu-1  5-7  free
gpu-2  0-7  out of service: fan broken
`
	if got := format(s, client.StatusFilter{}, layout{width: 60}); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant it to start with\n%s", got, want)
	}
	if got := format(s, client.StatusFilter{}, layout{width: 80}); !strings.Contains(got, "53999fda  python train.p…") {
		t.Errorf("got\n%s\nwant the command cut at 80 columns", got)
	}
	s.Hosts[0].Name, s.Hosts[1].GPUs[0].Reason = strings.Repeat("node.", 12), strings.Repeat("故障", 40)
	for width := 1; width <= 130; width++ {
		got := format(s, client.StatusFilter{}, layout{width: width})
		for line := range strings.SplitSeq(got, "\n") {
			if text.StringWidth(line) > width && line != "Waiting:" {
				t.Fatalf("got the line %q, want at most %d columns", line, width)
			}
		}
		if width >= 60 && (!strings.Contains(got, "eva") || !strings.Contains(got, "idle 2h") || !strings.Contains(got, "is reserved")) {
			t.Fatalf("got\n%s\nwant the user, the idle time and the reason for waiting at %d columns", got, width)
		}
	}
}

func TestWatchKeepsQueueVisible(t *testing.T) {
	t.Parallel()
	for _, waiters := range []int{1, 40} {
		s := lab()
		s.Hosts, s.Queue.Claims = slices.Repeat(s.Hosts, 20), slices.Repeat(s.Queue.Claims, waiters)
		got := format(s, client.StatusFilter{}, layout{width: 80, height: 23})
		if strings.Count(got, "\n") != 23 || !strings.Contains(got, "eva") || !strings.Contains(got, "Waiting:\n1  ida") {
			t.Errorf("got\n%s\nwant 23 lines with GPUs and the queue", got)
		}
	}
}

func TestIDsAndReasonsFitIntoEightyColumns(t *testing.T) {
	status := lab()
	holder := status.Hosts[0].GPUs[0].Holder
	holder.User, holder.StopsAt, holder.StopsWith = "eva.musterfrau", new(now.Add(time.Hour)), "0badcafe-0000-4000-8000-000000000001"
	status.Hosts[0].Name = "gpu-server-in-the-basement"
	first := &status.Queue.Claims[0]
	first.Below, first.ExpectedStart = status.Hosts[0].Name, new(now.Add(50*time.Hour))
	second := *first
	first.Shortage = &wire.Shortage{
		Provider: "gpu-1", ResourceClass: "MEMORY_MB", Needed: 65536, Free: 512,
		Holders: []wire.Holder{{Consumer: holder.Consumer, User: "eva", Amount: 102400}},
	}
	second.ID, second.KeptFor = "0000beef", first.ID
	second.Exceeds = &wire.LimitExceeded{Limit: wire.Limit{ResourceClass: "PGPU", Limit: 8}}
	third := second
	third.ID, third.Obstacle = "0000f00d", &wire.Obstacle{Name: "gpu-1_pci_0000_01_00_0", Reason: "in use without a claim by bob"}
	status.Queue.Claims = append(status.Queue.Claims, second, third)
	if got, want := format(status, client.StatusFilter{}, layout{}), "in 1h (with 0badcafe)"; !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant it to contain %q", got, want)
	}
	got := format(status, client.StatusFilter{}, layout{width: 80})
	for _, want := range []string{
		" 53999fda\n", "ID hp2k8w0c4f\n", "ID 0000beef\n", "is out of service (in use without a claim by bob)",
		"needs 64 GiB of memory, 512 MiB free on gpu-1: eva (53999fda) has 100 GiB", "waits behind job hp2k8w0c4f, which needs the limit of 8 PGPU",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant it to contain %q", got, want)
		}
	}
}

func TestJobIsShownByTheNameThatSelectsIt(t *testing.T) {
	const consumer = "53999fda-0000-4000-8000-000000000001"
	for claimName, want := range map[string]string{"pipe#53999fda": "make [pipe]", "pipe#12": "make [pipe#12]"} {
		cells := screen{}.claimCells(&wire.StatusHolder{Consumer: consumer, Name: claimName, Command: "make"}, true)
		if got := cells[len(cells)-1]; got != want {
			t.Errorf("claim %q: got %q, want %q", claimName, got, want)
		}
	}
}
