package candidates

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/condition"
	"github.com/treenode/treenode/fsm/tree"
)

// perHost returns the lines of farmOf for each of some hosts, with its name in place of "@".
func perHost(hosts string, lines ...string) (all []string) {
	for host := range strings.FieldsSeq(hosts) {
		for _, line := range lines {
			all = append(all, strings.ReplaceAll(line, "@", host))
		}
	}
	return all
}

const (
	h100 = "CUSTOM_GPU_MODEL_NVIDIA_H100"
	t4   = "CUSTOM_GPU_MODEL_NVIDIA_T4"
)

var (
	subnets = []string{
		"public shares +1 CUSTOM_PUBLIC IPV4_ADDRESS=@203.0.113.0/24", "private1 shares +1 CUSTOM_PRIVATE IPV4_ADDRESS=@10.1.0.1-10.1.0.2",
		"blue shares +1 CUSTOM_PRIVATE IPV4_ADDRESS=@10.1.0.0/24%blue", "private2 shares +1 CUSTOM_PRIVATE IPV4_ADDRESS=@10.2.0.1-10.2.0.9",
	}
	fastAndSlow = append([]string{
		"slow host +1 VCPU=8", "fast1 host +1 CUSTOM_FAST VCPU=8", "new host +1 CUSTOM_NEW VCPU=8", "fast2 host +1 CUSTOM_FAST VCPU=8",
		"fastnew host +1 CUSTOM_FAST CUSTOM_NEW VCPU=8", "seats shares +1 CUSTOM_LICENCE=9",
	}, subnets...)
	withDisks = perHost("a b", "@ host VCPU=8", "@/@-hdd DISK_GB=100", "@/@-ssd0 CUSTOM_SSD DISK_GB=100", "@/@-ssd1 CUSTOM_SSD DISK_GB=100")
	withNUMA  = perHost("a b", "@ host", "@/@0 PCPU=4", "@0/@0-gpu PGPU=1", "@0/@0-nic SRIOV_NET_VF=4", "@/@1 PCPU=4", "@1/@1-gpu PGPU=1", "@1/@1-nic SRIOV_NET_VF=4")
	withGPUs  = []string{
		"a host VCPU=8", "a/a-h100 PGPU=1 " + h100, "a/a-t4 PGPU=1 " + t4,
		"b host VCPU=8", "b/b-t4 PGPU=1 " + t4, "b/b-t4b PGPU=1 " + t4, "b/b-passed " + h100,
		"c host VCPU=8", "c/c-h100 PGPU=1 " + h100, "c/c-t4 PGPU=1 " + t4,
	}
	labs = slices.Concat(
		[]string{"campus +1", "seats shares +1 CUSTOM_LICENCE=9"}, perHost("x y", "campus/@", "@/@1 CUSTOM_BENCH=1", "@/@2 CUSTOM_BENCH=1"),
	)
	regions = slices.Concat([]string{"us", "eu", "us/u CUSTOM_RACK", "eu/e CUSTOM_RACK", "eu/f CUSTOM_RACK"}, perHost("u e f", "@/@1 host VCPU=8", "@/@2 host VCPU=8"))
)

func TestRulesOfConditions(t *testing.T) {
	for _, c := range []struct {
		name   string
		farm   []string
		script string
	}{
		{"remember only what concerns an allocation", fastAndSlow, `
			new VCPU=1 IPV4_ADDRESS=1 CUSTOM_FAST CUSTOM_PUBLIC !CUSTOM_NEW
			show => fast1:VCPU=1(not_trait=CUSTOM_NEW trait=CUSTOM_FAST) public:IPV4_ADDRESS=1(not_trait=CUSTOM_NEW trait=CUSTOM_PUBLIC)
			move => public:IPV4_ADDRESS=1 fast2:VCPU=1
			1 new VCPU=1 --below=slow --pack
			1 show => slow:VCPU=1`},
		{"CPUs on NUMA nodes are splittable, unless they are named", withNUMA, `
			new PCPU=3
			show => a0:PCPU=3(splittable)
			1 name b0:PCPU=2 b1:PCPU=2
			move => b0:PCPU=2 b1:PCPU=1
			2 name a0:PCPU=2
			1 move => a0:PCPU=2 a1:PCPU=2
			1 show => a0:PCPU=2 a1:PCPU=2
			3 name a1:PCPU=2
			move => no room`},
		{"an unused device stays required", []string{"a host VCPU=8", "a/a-nic CUSTOM_RDMA", "b host VCPU=8", "c host VCPU=8", "c/c-nic CUSTOM_RDMA"}, `
			new VCPU=1 CUSTOM_RDMA
			move => c:VCPU=1
			add more:VCPU=1 => c:VCPU=2
			move => a:VCPU=2
			show => a:VCPU=2(group=more trait=CUSTOM_RDMA)`},
		{"also once the claim has such a device", slices.Concat(
			[]string{"plain host VCPU=8", "plain/plain-nic SRIOV_NET_VF=4"},
			perHost("a b", "@ host VCPU=8", "@/@-nic SRIOV_NET_VF=4", "@/@-rdma CUSTOM_RDMA SRIOV_NET_VF=4"),
		), `
			new VCPU=1 CUSTOM_RDMA => a:VCPU=1
			put a-rdma:SRIOV_NET_VF=1
			move => b:VCPU=1 b-rdma:SRIOV_NET_VF=1
			move
			show => a:VCPU=1(trait=CUSTOM_RDMA) a-rdma:SRIOV_NET_VF=1`},
		{"and parts that stay apart", perHost("a b", "@ host VCPU=8", "@/@0 DISK_GB=9", "@/@1 DISK_GB=9", "@/@-rdma CUSTOM_RDMA SRIOV_NET_VF=4"), `
			new VCPU=1 CUSTOM_RDMA x:DISK_GB=1 y:DISK_GB=1 --isolate
			add SRIOV_NET_VF=1
			move => b:VCPU=1 b0:DISK_GB=1 b1:DISK_GB=1 b-rdma:SRIOV_NET_VF=1`},
		{"what one provider gave stays together", withNUMA, `
			name a0-nic:SRIOV_NET_VF=4
			1 name b0-nic:SRIOV_NET_VF=1 b1-nic:SRIOV_NET_VF=1
			move => no room
			move --forget => b0-nic:SRIOV_NET_VF=3 b1-nic:SRIOV_NET_VF=1`},
		{"also in a pool", []string{
			"a host +1 VCPU=8", "net1 shares +1 IPV4_ADDRESS=9 CUSTOM_VLAN=9", "net2 shares +1 CUSTOM_VLAN=9", "net3 shares +1 IPV4_ADDRESS=9 CUSTOM_VLAN=9",
		}, `
			name a:VCPU=1 net1:IPV4_ADDRESS=1 net1:CUSTOM_VLAN=1
			move --from=net1 => a:VCPU=1 net3:IPV4_ADDRESS=1 net3:CUSTOM_VLAN=1`},
		{"the halves of a mirror stay apart", withDisks, `
			name a:VCPU=1 a-hdd:DISK_GB=10 a-ssd0:DISK_GB=10
			move --from=a-hdd => a:VCPU=1 a-ssd0:DISK_GB=10 a-ssd1:DISK_GB=10
			move VCPU=1 DISK_GB=30 => refused at find.groups[0].resources.DISK_GB
			move CUSTOM_SSD => b:VCPU=1 b-ssd0:DISK_GB=10 b-ssd1:DISK_GB=10
			move --forget => a:VCPU=1 a-hdd:DISK_GB=20`},
		{"also if one is resized", withDisks, `
			new x:DISK_GB=10 y:DISK_GB=95 => a-hdd:DISK_GB=10 a-ssd0:DISK_GB=95
			move y:DISK_GB=20 => b-hdd:DISK_GB=20 b-ssd0:DISK_GB=10`},
		{"groups that shared a provider are not isolated from each other", perHost("a b", "@ host", "@/@0 DISK_GB=9", "@/@1 DISK_GB=9"), `
			new x:DISK_GB=4 y:DISK_GB=4 z:DISK_GB=9
			move => b0:DISK_GB=9 b1:DISK_GB=8
			move VCPU=1 x:DISK_GB=1 => refused at find.groups[1]`},
		{"groups stay in one subtree", withNUMA, `
			new cpu:PCPU=1 gpu:PGPU=1 --subtree=cpu,gpu => a0:PCPU=1 a0-gpu:PGPU=1
			move --from=a0-gpu => no room
			1 name b0-gpu:PGPU=1
			move => b1:PCPU=1 b1-gpu:PGPU=1`},
		{"until their top is dropped", withNUMA, `
			new cpu:PCPU=1 gpu:PGPU=1 nic:SRIOV_NET_VF=1 --subtree=cpu,gpu,nic
			drop PCPU
			move => b0-gpu:PGPU=1 b0-nic:SRIOV_NET_VF=1`},
		{"a group without resources may be on the provider of another", perHost("a b", "@ host", "@/@0 DISK_GB=9", "@/@1 CUSTOM_TOP DISK_GB=9", "@1/@1-nic SRIOV_NET_VF=1"), `
			new top:CUSTOM_TOP nic:SRIOV_NET_VF=1 x:DISK_GB=9 y:DISK_GB=8 --subtree=top,nic
			move => b0:DISK_GB=9 b1:DISK_GB=8 b1-nic:SRIOV_NET_VF=1`},
		{"one of two servers moves to a third", fastAndSlow, `
			name slow:VCPU=1 fast1:VCPU=1
			move => refused at move.from
			move --from=slow => fast1:VCPU=1 new:VCPU=1`},
		{"GPUs keep their model, whatever is passed through beside them", withGPUs, `
			name a:VCPU=1 a-h100:PGPU=1
			move => c:VCPU=1 c-h100:PGPU=1
			move --model=t4 => a:VCPU=1 a-t4:PGPU=1
			show => a:VCPU=1 a-t4:PGPU=1`},
		{"a stored filter may choose another model", withGPUs, `
			new PGPU=1 --model=h100|t4 --below=a-h100
			move => b-t4:PGPU=1`},
		{"GPUs with different filters each keep their model", withGPUs, `
			new PGPU=1 --model=h100
			add PGPU=1 => no room
			add PGPU=1 --model=t4
			move => c-h100:PGPU=1 c-t4:PGPU=1`},
		{"CPUs keep their architecture, whatever their network card has", []string{
			"a host HW_ARCH_AARCH64 VCPU=8", "b host HW_ARCH_X86_64 VCPU=8", "b/b-nic HW_ARCH_AARCH64", "c host HW_ARCH_AARCH64 VCPU=8",
		}, `
			name a:VCPU=1
			move => c:VCPU=1`},
		{"addresses keep their space", fastAndSlow, `
			name slow:VCPU=1 private1:IPV4_ADDRESS=1
			cordon public
			move --from=private1 => slow:VCPU=1 private2:IPV4_ADDRESS=1`},
		{"local amounts stay out of shared pools, and shared ones off the host", []string{"a host +1 VCPU=8 DISK_GB=9", "b host +1 VCPU=8", "nfs shares +1 DISK_GB=99", "c host +1 VCPU=8 DISK_GB=9"}, `
			name a:VCPU=1 a:DISK_GB=5
			move => c:VCPU=1 c:DISK_GB=5
			add DISK_GB=5 => no room
			1 name a:VCPU=1 nfs:DISK_GB=5
			1 move --from=nfs => no room`},
		{"flags are for one move", fastAndSlow, `
			new VCPU=1 IPV4_ADDRESS=1 CUSTOM_FAST CUSTOM_PUBLIC
			move VCPU=1 IPV4_ADDRESS=1 CUSTOM_FAST CUSTOM_PUBLIC => public:IPV4_ADDRESS=1 fast2:VCPU=1
			move CUSTOM_NEW => public:IPV4_ADDRESS=1 fastnew:VCPU=1
			move => public:IPV4_ADDRESS=1 fast1:VCPU=1
			move --forget CUSTOM_NEW --avoid=fastnew
			show => public:IPV4_ADDRESS=1(trait=CUSTOM_PUBLIC) new:VCPU=1(avoid=fastnew trait=CUSTOM_NEW)`},
		{"a forbidden trait applies only to its class", perHost("a b", "@ host CUSTOM_OLD VCPU=8", "@/@-gpu PGPU=1 CUSTOM_HOT", "@-gpu/@-mem MEMORY_MB=8"), `
			new VCPU=1 !CUSTOM_HOT
			add PGPU=1
			move => b:VCPU=1 b-gpu:PGPU=1`},
		{"a stored place", regions, `
			new VCPU=1 --below=eu
			move => e2:VCPU=1
			move --from=eu => no room
			move --below=f => f1:VCPU=1
			show => f1:VCPU=1(below=eu)
			move --below=us
			show => u1:VCPU=1`},
		{"outlasts the allocation that came with it", append([]string{"us", "eu"}, perHost("us eu", "@/@1 host VCPU=8 MEMORY_MB=8", "@/@2 host VCPU=8 MEMORY_MB=8")...), `
			new VCPU=1 --below=eu
			add MEMORY_MB=1
			drop VCPU
			move => eu2:MEMORY_MB=1`},
		{"an addition stays in the stored place", labs, `
			new CUSTOM_BENCH=2 --below=x
			add CUSTOM_BENCH=1 => no room
			add CUSTOM_LICENCE=1 => x1:CUSTOM_BENCH=1 x2:CUSTOM_BENCH=1 seats:CUSTOM_LICENCE=1
			add CUSTOM_BENCH=1 --below=y
			add CUSTOM_BENCH=1 => x1:CUSTOM_BENCH=1 x2:CUSTOM_BENCH=1 seats:CUSTOM_LICENCE=1 y1:CUSTOM_BENCH=1 y2:CUSTOM_BENCH=1`},
		{"unless that is one thing", labs, `
			new CUSTOM_BENCH=1 --below=x1
			add CUSTOM_BENCH=1 => x1:CUSTOM_BENCH=1 x2:CUSTOM_BENCH=1`},
		{"or has no computers", []string{"nets", "nets/net shares +1 CUSTOM_VLAN=9", "a host +1 VCPU=8"}, `
			new CUSTOM_VLAN=1 --below=nets
			show => net:CUSTOM_VLAN=1(below=nets)
			add VCPU=1 => net:CUSTOM_VLAN=1 a:VCPU=1`},
		{"a claim that spans machines grows only within its place", regions, `
			new VCPU=16 --below=e --in-one=tree
			add VCPU=1 => no room`},
		{"an amount of a move is a total", append([]string{"nfs shares +1 DISK_GB=999"}, fastAndSlow...), `
			new cpu:VCPU=1,CUSTOM_FAST DISK_GB=100
			move VCPU=4 DISK_GB=100 => nfs:DISK_GB=100 fast2:VCPU=4
			move cpu:VCPU=6 => nfs:DISK_GB=100 fast1:VCPU=6
			move cpu:VCPU=6 DISK_GB=200 => refused at find.groups[1].resources.DISK_GB`},
		{"an addition is of the claim's kind", fastAndSlow, `
			new VCPU=1 in:IPV4_ADDRESS=2,CUSTOM_PRIVATE --avoid=blue --avoid=private2 => slow:VCPU=1 private1:IPV4_ADDRESS=2
			add IPV4_ADDRESS=1 => no room
			1 name slow:VCPU=1 blue:IPV4_ADDRESS=1
			1 add IPV4_ADDRESS=1 CUSTOM_PRIVATE => slow:VCPU=1 blue:IPV4_ADDRESS=2
			1 cordon blue
			1 add IPV4_ADDRESS=1 => no room`},
		{"and never a guess", fastAndSlow, `
			new VCPU=1 out:IPV4_ADDRESS=1,CUSTOM_PUBLIC
			put private1:IPV4_ADDRESS=2
			add CUSTOM_LICENCE=1 IPV4_ADDRESS=1 => refused at find.groups[0].resources.IPV4_ADDRESS
			add out:IPV4_ADDRESS=1 => slow:VCPU=1 public:IPV4_ADDRESS=2 private1:IPV4_ADDRESS=2`},
		{"a pool that is named takes over the conditions that it meets", fastAndSlow, `
			cordon blue
			new VCPU=1 IPV4_ADDRESS=1 CUSTOM_PRIVATE => slow:VCPU=1 private2:IPV4_ADDRESS=1
			put private1:IPV4_ADDRESS=2
			drop private2
			add IPV4_ADDRESS=1
			show => slow:VCPU=1 private1:IPV4_ADDRESS=2(trait=CUSTOM_PRIVATE) private2:IPV4_ADDRESS=1(trait=CUSTOM_PRIVATE)`},
		{"two groups don't both count on the same room", fastAndSlow, `
			name slow:VCPU=1 private1:IPV4_ADDRESS=1
			cordon public
			add x:IPV4_ADDRESS=1 y:IPV4_ADDRESS=1 => slow:VCPU=1 private1:IPV4_ADDRESS=2 private2:IPV4_ADDRESS=1`},
		{"an isolated group grows apart from the other", withDisks, `
			new x:DISK_GB=10 y:DISK_GB=100 --isolate => a-hdd:DISK_GB=10 a-ssd0:DISK_GB=100
			add y:DISK_GB=5 => a-hdd:DISK_GB=10 a-ssd0:DISK_GB=100 a-ssd1:DISK_GB=5`},
		{"an addition serves all machines", []string{"a host +1 +2 VCPU=8", "b host +1 VCPU=8", "own shares +2 CUSTOM_VLAN=9", "both shares +1 CUSTOM_LICENCE=9"}, `
			name a:VCPU=1 b:VCPU=1
			add CUSTOM_VLAN=1 => no room
			add CUSTOM_LICENCE=1 => a:VCPU=1 b:VCPU=1 both:CUSTOM_LICENCE=1`},
		{"a migration has two sides", []string{"a host +1 VCPU=8", "b host +1 VCPU=8", "seats shares +1 CUSTOM_LICENCE=9"}, `
			name a:VCPU=2
			move --keep
			show => a:VCPU=2(side=source) b:VCPU=2(side=target)
			move --from=a => refused at move
			add VCPU=1 => refused at find.groups[0].resources.VCPU
			put b:VCPU=1 => refused at add[0]
			drop VCPU=1 => refused at drop[0]
			add CUSTOM_LICENCE=1
			drop b
			show => a:VCPU=2 seats:CUSTOM_LICENCE=1`},
		{"the drop of a side's machine ends that whole side", perHost("r s", "@ CUSTOM_WATT=9", "@/@1 host VCPU=8"), `
			name r1:VCPU=1 r:CUSTOM_WATT=2
			move --from=r --keep => r1:VCPU=1 r:CUSTOM_WATT=2 s:CUSTOM_WATT=2 s1:VCPU=1
			drop r1
			show => s:CUSTOM_WATT=2 s1:VCPU=1`},
		{"the target is no machine on which something stays", perHost("a b c", "@ host VCPU=8 DISK_GB=9"), `
			name a:VCPU=1 b:DISK_GB=1
			move --from=a --keep => a:VCPU=1 b:DISK_GB=1 c:VCPU=1
			drop c
			show => a:VCPU=1 b:DISK_GB=1`},
		{"a lone side is no migration", fastAndSlow, `
			name slow:VCPU=1
			move --keep
			name fast1:VCPU=1
			move
			show => slow:VCPU=1`},
		{"a spread never becomes less even", regions, `
			new VCPU=1 --count=3 --spread=rack => u1:VCPU=1
			move => u2:VCPU=1
			move --from=u => no room
			move --below=eu => no room
			move --below=e => e1:VCPU=1
			move => u1:VCPU=1`},
		{"and stays on its level", append([]string{"loose host VCPU=8"}, regions...), `
			new VCPU=1 --count=2 --spread=rack => u1:VCPU=1
			move --from=u => f1:VCPU=1`},
		{"claims that are together stay in their rack", regions, `
			new VCPU=1 --count=2 --together=rack --below=eu
			1 show => e1:VCPU=1(below=e)
			1 move --from=e => no room`},
		{"a replacement keeps the conditions", fastAndSlow, `
			new VCPU=1 CUSTOM_FAST
			name slow:VCPU=2
			move => fast1:VCPU=2`},
		{"what has been deleted is no longer forbidden", []string{"x CUSTOM_OLD", "y", "a host VCPU=8", "b host VCPU=8"}, `
			new VCPU=1 !CUSTOM_OLD --avoid=y
			delete x
			delete y
			delete CUSTOM_OLD
			move => b:VCPU=1`},
		{"a deleted place is ignored, and a deleted requirement refused", []string{"x", "x/x1 host CUSTOM_OLD VCPU=8", "a host VCPU=8", "b host VCPU=8"}, `
			new VCPU=1 --below=x
			1 new VCPU=1 CUSTOM_OLD
			name a:VCPU=1
			1 name a:VCPU=1
			delete x1
			delete x
			delete CUSTOM_OLD
			move => b:VCPU=1
			1 move => refused at move
			1 move --forget => b:VCPU=1`},
		{"conditions that are too large refuse a move and an addition", fastAndSlow, `
			new ` + strings.Repeat("x", condition.MaxBytes-10) + `:VCPU=1
			show => slow:VCPU=1(too_many)
			move => refused at move
			add VCPU=1 => refused at find
			move --forget
			show => fast1:VCPU=1`},
		{"errors name the caller's group", fastAndSlow, `
			new a:VCPU=1 b:IPV4_ADDRESS=1,CUSTOM_PUBLIC
			1 name private1:IPV4_ADDRESS=@10.1.0.1
			move b:IPV4_ADDRESS=1 a:VCPU=1,CUSTOM_TYPO => invalid at groups[1].required[0]
			move a:VCPU=1 !CUSTOM_TYPO => invalid at groups[1].forbidden
			move b:IPV4_ADDRESS=1 c:CUSTOM_FAST => invalid at groups[1].resources
			add VCPU=1 x:CUSTOM_TYPO=1 => invalid at groups[1].resources[0].class
			add VCPU=1 x:IPV4_ADDRESS=@10.9.9.9 => refused at find.groups[1].ids.IPV4_ADDRESS`},
	} {
		t.Run(c.name, func(t *testing.T) {
			(&claimScript{t, farmOf(t, c.farm...)}).play(c.script)
		})
	}
}

// A member of the last release could not read conditions.
func TestOlderRulesStoreNoConditions(t *testing.T) {
	(&claimScript{t, farmAt(t, tree.RulesConditions-1, fastAndSlow...)}).play(`
		new VCPU=1 CUSTOM_FAST
		move --forget CUSTOM_FAST
		add x:CUSTOM_LICENCE=1
		move --keep
		show => fast2:VCPU=1 seats:CUSTOM_LICENCE=1 slow:VCPU=1
		move --keep --from=fast2 => no room`)
}

// The address that replaces another in one amendment is of its kind.
func TestAdditionIsLikeWhatItReplaces(t *testing.T) {
	c := &claimScript{t, farmOf(t, fastAndSlow...)}
	c.play("new VCPU=1 IPV4_ADDRESS=1 CUSTOM_PRIVATE --avoid=blue => slow:VCPU=1 private2:IPV4_ADDRESS=1\ncordon private2")
	choice := c.choiceOf(0, "add", []string{"IPV4_ADDRESS=1"})
	choice.Amend.Drop = []Part{{Provider: "private2"}}
	if got, want := outcomeOf(c.state, choice), "slow:VCPU=1 private1:IPV4_ADDRESS=@10.1.0.1"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// An amendment that replaces the claim's machine finds the new one in the same place.
func TestAdditionStaysInThePlaceOfWhatItReplaces(t *testing.T) {
	s := farmOf(t, "us +1", "eu +1 CUSTOM_EU", "us/us1 host VCPU=4", "eu/eu1 host VCPU=8", "seats shares +1 CUSTOM_LICENCE=9")
	eu := testUUID(2)
	for name, confine := range map[string]func(*Request){
		"below":      func(r *Request) { r.Below = eu },
		"in_tree":    func(r *Request) { r.Groups[0].InTree = eu },
		"root_trait": func(r *Request) { r.RootRequired = []string{"CUSTOM_EU"} },
	} {
		first := newClaim(web, groupOf("", "VCPU=1"), groupOf("seat", "CUSTOM_LICENCE=1"))
		first.Remember = true
		confine(&first.Request)
		_, next, err := Choose(s, 2, first)
		if err != nil {
			t.Fatalf("%s: got the error %v, want the first claim", name, err)
		}
		replacement := amendment(web, Amendment{Drop: []Part{{Class: "VCPU"}}}, groupOf("", "VCPU=2"))
		if got, want := outcomeOf(next, replacement), "eu1:VCPU=2"; !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want it to have %q", name, got, want)
		}
	}
}

// Each allocation may have its own conditions, so only their total limits the work of an amendment.
func TestTooManyDifferentConditionsRefuseASearch(t *testing.T) {
	lines := []string{"a host VCPU=8", "b host VCPU=8 DISK_GB=999"}
	claim := tree.ConsumerClaim{Consumer: scriptConsumer(0)}
	for i := range 100 {
		disk := fmt.Sprint("disk", i)
		lines = append(lines, "a/"+disk+" DISK_GB=1")
		var avoided condition.Set
		for j := range 40 {
			avoided = avoided.With(uuidWord(condition.Avoid, testUUID(1<<20+40*i+j)))
		}
		claim.Allocations = append(claim.Allocations, tree.AllocationOf{Provider: tree.ByName(disk), Class: "DISK_GB", Amount: 1, Conditions: avoided.String()})
	}
	(&claimScript{t, mustApply(t, farmOf(t, lines...), tree.Claim{Consumers: []tree.ConsumerClaim{claim}})}).play(`
		move => refused at move
		add VCPU=1 => refused at find
		put a:VCPU=1 => refused at add
		drop disk0
		move --forget => b:DISK_GB=99`)
}

// Whoever follows the advice of a refusal ends the migration, and loses nothing else.
func TestRefusalSaysHowToEndAMigration(t *testing.T) {
	farm := slices.Concat(perHost("r s", "@ +1 CUSTOM_WATT=9", "@/@1 host VCPU=8", "@/@2 host VCPU=8"), perHost("n m", "@ shares +1 IPV4_ADDRESS=9 CUSTOM_VLAN=9"))
	for _, c := range []struct{ claim, move, source, target string }{
		{"r1:VCPU=1", "", "r1", "r2"},
		{"r1:VCPU=1 n:IPV4_ADDRESS=1 m:CUSTOM_VLAN=1", "--from=n", "n", "m:IPV4_ADDRESS"},
		{"r1:VCPU=1 r2:VCPU=1", "--from=r --in-one=tree", "r1:VCPU r2:VCPU", "s1:VCPU s2:VCPU"},
	} {
		script := &claimScript{t, farmOf(t, farm...)}
		script.play("name " + c.claim + "\nmove --keep " + c.move)
		_, err := script.run("move")
		if want := fmt.Sprintf("drop %s to finish that, or %s to abort it", c.source, c.target); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one that says %q", c.claim, err, want)
		}
	}
}

// Each of two moves that were chosen in the same state is right alone, but together they would join two replicas.
func TestSimultaneousSpreadMovesConflict(t *testing.T) {
	c := &claimScript{t, farmOf(t, perHost("a b c", "@ CUSTOM_HOST VCPU=8")...)}
	c.play("new VCPU=1 --count=2 --spread=host")
	var txns []tree.Txn
	for who := range 2 {
		choice := c.choiceOf(who, "move", nil)
		claim, _, err := Choose(c.state, 2, choice)
		if err != nil {
			t.Fatal(err)
		}
		txns = append(txns, tree.Txn{Preconditions: choice.PeerPreconditions(c.state), Ops: []tree.Op{claim}})
	}
	next, _, err := c.state.Apply(2, txns[0], nil)
	if err != nil {
		t.Fatalf("the first move: %v", err)
	}
	if _, _, err := next.Apply(2, txns[1], nil); err == nil {
		t.Error("the second move was applied too, want a conflict")
	}
}

// A field that no allocation remembers is lost in each move. If a new field is a condition, give it a key in package
// condition, a word in conditions.go, and a case in question.impose. Otherwise list it here.
func TestEveryFieldIsRememberedOrListed(t *testing.T) {
	s := farmOf(t, "eu", "eu/a host VCPU=8")
	place := testUUID(1)
	remembered := map[string]func(*Choice, *Group){
		"Choice.Level":          func(c *Choice, _ *Group) { c.Level = "host" },
		"Choice.Together":       func(c *Choice, _ *Group) { c.Together = true },
		"Request.Policy":        func(c *Choice, _ *Group) { c.Request.Policy = Isolate },
		"Request.SameSubtree":   func(c *Choice, _ *Group) { c.Request.SameSubtree = [][]string{{"g"}} },
		"Request.RootRequired":  func(c *Choice, _ *Group) { c.Request.RootRequired = []string{computeNodeTrait} },
		"Request.RootForbidden": func(c *Choice, _ *Group) { c.Request.RootForbidden = []string{computeNodeTrait} },
		"Request.Below":         func(c *Choice, _ *Group) { c.Request.Below = place },
		"Request.InOne":         func(c *Choice, _ *Group) { c.Request.InOne = Tree },
		"Request.Avoid":         func(c *Choice, _ *Group) { c.Request.Avoid = []tree.UUID{place} },
		"GPUs.Model":            func(c *Choice, _ *Group) { c.Request.GPUs = &GPUs{Model: "t4"} },
		"GPUs.MemoryMiB":        func(c *Choice, _ *Group) { c.Request.GPUs = &GPUs{MemoryMiB: 1} },
		"GPUs.OneModel":         func(c *Choice, _ *Group) { c.Request.GPUs = &GPUs{OneModel: true} },
		"Group.Suffix":          func(_ *Choice, g *Group) { g.Suffix = "other" },
		"Group.Required":        func(_ *Choice, g *Group) { g.Required = [][]string{{computeNodeTrait}} },
		"Group.Forbidden":       func(_ *Choice, g *Group) { g.Forbidden = []string{computeNodeTrait} },
		"Group.MemberOf":        func(_ *Choice, g *Group) { g.MemberOf = [][]tree.UUID{{place}} },
		"Group.NotMember":       func(_ *Choice, g *Group) { g.NotMember = []tree.UUID{place} },
		"Group.InTree":          func(_ *Choice, g *Group) { g.InTree = place },
	}
	listed := strings.Fields(
		"Choice.Request Request.Groups Request.GPUs Request.Options " + // their own fields are decided
			"Group.Resources Group.IDs Resource.Class Resource.Amount " + // the claim has them
			"Choice.Consumers Choice.Names Choice.For Choice.Lease Choice.Terms Choice.Outer Choice.Details " + // and these
			"Choice.Preconditions Choice.Remember Choice.Amend " + // they concern one request
			"Request.InService Request.Rules Request.Nested " + // each amendment has machine rules
			"Options.Order Options.Prefer Options.Random Options.Seed GPUs.mostFree " + // a preference is no condition
			"GPUs.several GPUs.only GPUs.excluded " + // they implement OneModel
			"Request.Limit Request.Stop Request.Brief Options.MaxGenerated Options.MaxSteps " + // they limit the work
			"Request.listTwins Request.noShortcuts Request.views Request.kept")
	conditionsAfter := func(change func(*Choice, *Group)) string {
		c := newClaim(web, groupOf("g", "VCPU=1"))
		c.Consumers, c.Level = append(c.Consumers, tree.ConsumerClaim{Consumer: other}), "rack"
		change(c, &c.Request.Groups[0])
		return c.withLevel(c.Request.conditionsFor(s, &c.Request.Groups[0]), &c.Request).String()
	}
	plain := conditionsAfter(func(*Choice, *Group) {})
	for _, value := range []any{Choice{}, Request{}, Options{}, GPUs{}, Group{}, Resource{}} {
		typ := reflect.TypeOf(value)
		for field := range typ.Fields() {
			name := typ.Name() + "." + field.Name
			if change := remembered[name]; change == nil && !slices.Contains(listed, name) {
				t.Errorf("%s is neither remembered nor listed; see this test's comment", name)
			} else if change != nil && conditionsAfter(change) == plain {
				t.Errorf("%s: got the conditions %q with and without it, want them to differ", name, plain)
			}
		}
	}
}

func TestPlainAmountsAreRememberedWithoutMemory(t *testing.T) {
	s := sitesOf(t, 10, true)
	allocations := func(remember bool) float64 {
		c := newClaim(other, groupOf("", "CUSTOM_LICENCE=1 MEMORY_MB=16 VCPU=4 IPV4_ADDRESS=1"))
		c.Remember = remember
		var found Candidate
		if ok, err := (&choiceBuilder{choice: c, state: s}).findFirst(&c.Request, &found); !ok {
			t.Fatalf("got no candidate, and the error %v", err)
		}
		all := c.Request.AllocationsOf(&found)
		return testing.AllocsPerRun(10, func() { c.remember(s, &c.Request, &found, all) })
	}
	if got, want := allocations(true), allocations(false); got != want {
		t.Errorf("got %v allocations of memory, want %v", got, want)
	}
}

func TestRepeatedClaimsRememberWithoutASearch(t *testing.T) {
	c := &claimScript{t, farmOf(t, fastAndSlow...)}
	var chooser Chooser
	for who, remember := range []bool{true, false, true} { // the claims of jobs come in between
		choice := c.choiceOf(who, "new", []string{"VCPU=1", "CUSTOM_FAST"})
		choice.Remember = remember
		if _, ok := chooser.Predict(c.state, choice); ok {
			t.Fatalf("claim %d was predicted from one that differs in Remember", who)
		}
		claim, next, err := chooser.Choose(c.state, 2, choice)
		if err != nil {
			t.Fatal(err)
		}
		if got := claim.Consumers[0].Allocations[0].Conditions; (got != "") != remember {
			t.Errorf("claim %d: got the conditions %q, want some = %t", who, got, remember)
		}
		c.state = next
	}
	claim, ok := chooser.Predict(c.state, c.choiceOf(3, "new", []string{"VCPU=1", "CUSTOM_FAST"}))
	if !ok || claim.Consumers[0].Allocations[0].Conditions != "trait=CUSTOM_FAST" {
		t.Errorf("got the prediction %+v, %t; want one with the trait", claim, ok)
	}
}

// BenchmarkConditions compares claims and moves among 1,000 hosts, for an owner with 100,000 other claims.
func BenchmarkConditions(b *testing.B) {
	b.Run("roots", func(b *testing.B) { benchmarkConditions(b, "") })
	b.Run("one tree", func(b *testing.B) { benchmarkConditions(b, "dc/") })
}

func benchmarkConditions(b *testing.B, parent string) {
	lines := []string{"dc", "seats CUSTOM_SEAT=100000"}
	for i := range 1000 {
		lines = append(lines, fmt.Sprintf("%sh%d CUSTOM_HOST CUSTOM_FAST VCPU=64 MEMORY_MB=4096 DISK_GB=999", parent, i))
	}
	c := &claimScript{b, farmOf(b, lines...)}
	for batch := range 100 {
		var claim tree.Claim
		for i := range 1000 {
			seat := tree.AllocationOf{Provider: tree.ByName("seats"), Class: "CUSTOM_SEAT", Amount: 1, Conditions: "trait=CUSTOM_FAST"}
			claim.Consumers = append(claim.Consumers, tree.ConsumerClaim{Consumer: testUUID(1<<23 + 1000*batch + i), Allocations: []tree.AllocationOf{seat}})
		}
		c.state = mustApply(b, c.state, claim)
	}
	const amounts = "VCPU=1 MEMORY_MB=1 DISK_GB=1"
	c.play("1 new " + amounts + "\n2 new CUSTOM_FAST " + amounts + "\n3 new --count=3 --spread=host " + amounts)
	for _, bench := range []struct {
		name, verb, args string
		who              int
	}{
		{"plain claim of a job", "job", amounts, 9},
		{"plain claim", "new", amounts, 9},
		{"trait claim of a job", "job", amounts + " CUSTOM_FAST", 9},
		{"trait claim", "new", amounts + " CUSTOM_FAST", 9},
		{"plain move", "move", "", 1},
		{"trait move", "move", "", 2},
		{"spread move", "move", "", 3},
	} {
		choice := c.choiceOf(bench.who, bench.verb, strings.Fields(bench.args))
		b.Run(bench.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, _, err := Choose(c.state, 2, choice); err != nil {
					b.Fatal(err)
				}
				choice.PeerPreconditions(c.state)
			}
		})
	}
}
