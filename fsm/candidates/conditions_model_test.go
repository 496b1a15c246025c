package candidates

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/testing/testseed"
)

// The oracle in this file keeps the questions that it has asked, and the lines from which it has built the farm. Of a state,
// it reads only the allocations. It never looks at stored conditions.

// oracleFarm has the words of each provider's line of farmOf, and its parent.
type oracleFarm struct {
	lines  []string
	words  map[string][]string
	parent map[string]string
}

func (f *oracleFarm) add(parent, name string, words ...string) {
	f.words[name], f.parent[name] = words, parent
	f.lines = append(f.lines, strings.TrimPrefix(parent+"/"+name, "/")+" "+strings.Join(words, " "))
}

// above returns the lowest among p and its ancestors whose name or line has a word, or "".
func (f *oracleFarm) above(p, word string) string {
	for p != "" && p != word && !slices.Contains(f.words[p], word) {
		p = f.parent[p]
	}
	return p
}

func (f *oracleFarm) has(p, word string) bool { return f.above(p, word) != "" }

// kindOf returns what an amount on p must keep in a move, even if nobody has asked for it.
func (f *oracleFarm) kindOf(p, class string) string {
	kinds := map[string][]string{"PCPU": {"HW_ARCH_X86_64", "HW_ARCH_AARCH64"}, "PGPU": {h100, t4}, "DISK_GB": {"shares"}, "IPV4_ADDRESS": {"CUSTOM_BLUE"}}
	return strings.Join(slices.DeleteFunc(kinds[class], func(word string) bool { return !f.has(p, word) }), ",")
}

// randomRegions returns two regions with racks and hosts. With twins, it has only two hosts, which are equal.
func randomRegions(rng *rand.Rand, twins bool) *oracleFarm {
	f := &oracleFarm{words: map[string][]string{}, parent: map[string]string{}}
	f.add("", "traits", "CUSTOM_FAST", "CUSTOM_OLD", "CUSTOM_RDMA", "CUSTOM_SSD", "CUSTOM_INNER", "CUSTOM_OUTER", h100, t4)
	addHost := func(rng *rand.Rand, rack, host string) {
		f.add(rack, host, "host", oneOf(rng, "HW_ARCH_X86_64", "HW_ARCH_X86_64", "HW_ARCH_AARCH64"), oneOf(rng, "CUSTOM_FAST", "CUSTOM_FAST", "CUSTOM_OLD"), oneOf(rng, "+2", "+3"))
		f.add(host, host+"-card", oneOf(rng, "CUSTOM_RDMA", "+9"))
		for _, numa := range []string{host + "-n0", host + "-n1"} {
			f.add(host, numa, "PCPU=8")
			f.add(numa, numa+"-gpu0", "PGPU=1", oneOf(rng, h100, t4))
			f.add(numa, numa+"-gpu1", "PGPU=1", oneOf(rng, h100, t4))
			f.add(numa, numa+"-nic", "SRIOV_NET_VF=6", oneOf(rng, "CUSTOM_INNER", "CUSTOM_OUTER"))
		}
		for i := range 3 {
			f.add(host, fmt.Sprint(host, "-disk", i), "DISK_GB=6", oneOf(rng, "CUSTOM_SSD", "+9"))
		}
	}
	if seed := rng.Uint64(); twins {
		f.add("", "eu", "+1")
		addHost(rand.New(rand.NewPCG(seed, 0)), "eu", "a")
		addHost(rand.New(rand.NewPCG(seed, 0)), "eu", "b")
	} else {
		for _, region := range []string{"eu", "us"} {
			f.add("", region, "+1")
			for _, rack := range []string{region + "-r", region + "-s"} {
				f.add(region, rack, "CUSTOM_RACK")
				for i := range 3 {
					addHost(rng, rack, fmt.Sprint(rack, i))
				}
			}
		}
	}
	f.add("", "nfs", "shares", "+1", "DISK_GB=999")
	f.add("", "public", "shares", "+1", "CUSTOM_PUBLIC", "IPV4_ADDRESS=@203.0.113.1-203.0.113.9")
	f.add("", "public2", "shares", "+1", "CUSTOM_PUBLIC", "IPV4_ADDRESS=@203.0.114.1-203.0.114.9")
	f.add("", "private", "shares", "+1", "CUSTOM_PRIVATE", "IPV4_ADDRESS=@10.1.0.1-10.1.0.4")
	f.add("", "private2", "shares", "+1", "CUSTOM_PRIVATE", "IPV4_ADDRESS=@10.2.0.1-10.2.0.4")
	f.add("", "blue", "shares", "+1", "CUSTOM_PRIVATE", "CUSTOM_BLUE", "IPV4_ADDRESS=@10.1.0.1-10.1.0.4%blue")
	return f
}

// promise is an amount that a question has asked for.
type promise struct {
	class  string
	amount int64
	terms  promiseTerms
	// group is the name of its group, which one provider supplies, or "".
	group string
	// apartFrom and below relate it to other promises with a group.
	apartFrom []*promise
	below     *promise
}

// promiseTerms are words of the farm's lines. Its provider must have required and lack forbidden, and its host must have a device.
type promiseTerms struct{ required, forbidden, device string }

// oracleClaim is all that has been asked for one claim.
type oracleClaim struct {
	promises        []*promise
	region, avoided string
	peers           []int // the claims that are spread with it, and itself
}

type promiseOracle struct {
	*oracleFarm
	claimScript
	rng      *rand.Rand
	twins    bool
	claims   map[int]*oracleClaim
	commands []string
	counts   map[string]int
}

type amounts map[modelKey]int64

func (o *promiseOracle) amountsOf(who int) amounts {
	all := amounts{}
	claim, _ := o.state.FindConsumer(scriptConsumer(who))
	for _, a := range claim.Allocations() {
		all[modelKey{a.Provider.Name(), a.Class}] = a.Amount
	}
	return all
}

func (a amounts) sortedKeys() []modelKey {
	return slices.SortedFunc(maps.Keys(a), func(a, b modelKey) int { return strings.Compare(a.provider+a.class, b.provider+b.class) })
}

func (o *promiseOracle) hostOf(who int) string {
	for _, key := range o.amountsOf(who).sortedKeys() {
		if host := o.above(key.provider, "host"); host != "" {
			return host
		}
	}
	return ""
}

func (o *promiseOracle) fail(format string, args ...any) {
	o.t.Helper()
	o.t.Fatalf("%s\nfarm:\n%s\ncommands:\n%s", fmt.Sprintf(format, args...), strings.Join(o.lines, "\n"), strings.Join(o.commands, "\n"))
}

// try runs a command, and reports whether it has succeeded.
func (o *promiseOracle) try(who int, format string, args ...any) bool {
	command := fmt.Sprint(who, " ", fmt.Sprintf(format, args...))
	_, err := o.run(command)
	noRoom, isNoRoom := errors.AsType[*NoRoom](err)
	if _, isRefusal := errors.AsType[*tree.Error](err); err != nil && !isNoRoom && !isRefusal {
		o.fail("%s: got the error %v, want a claim or a refusal", command, err)
	}
	if isNoRoom {
		if _, err := Explain(noRoom.State, &noRoom.Request); err != nil {
			o.fail("%s: got the error %v, want an explanation", command, err)
		}
	}
	if err != nil {
		o.commands = append(o.commands, fmt.Sprintf("%s => %v", command, err))
		return false
	}
	o.commands = append(o.commands, command+" => "+o.describe(who, false))
	o.counts[strings.Fields(format)[0]]++
	return true
}

func (o *promiseOracle) suits(p *promise, provider string) bool {
	t := p.terms
	hasDevice := t.device == "" || o.has(o.above(provider, "host")+"-card", t.device)
	return hasDevice && (t.required == "" || o.has(provider, t.required)) && (t.forbidden == "" || !o.has(provider, t.forbidden))
}

// canKeep reports whether the allocations in left can be divided among the promises. The first of those has got done.
func (o *promiseOracle) canKeep(promises []*promise, done int64, keys []modelKey, left amounts, placed map[*promise]string) bool {
	if len(promises) == 0 {
		return true
	}
	p := promises[0]
	if done == p.amount {
		return o.canKeep(promises[1:], 0, keys, left, placed)
	}
	step := int64(1)
	if p.group != "" {
		step = p.amount
	}
	for _, key := range keys {
		isApart := !slices.ContainsFunc(p.apartFrom, func(other *promise) bool { return placed[other] == key.provider })
		isBelow := placed[p.below] == "" || o.has(key.provider, placed[p.below])
		if key.class != p.class || left[key] < step || !o.suits(p, key.provider) || !isApart || !isBelow {
			continue
		}
		left[key] -= step
		placed[p] = key.provider
		if o.canKeep(promises, done+step, keys, left, placed) {
			return true
		}
		left[key] += step
		delete(placed, p)
	}
	return false
}

// check fails unless a claim meets all its questions, and has nothing else.
func (o *promiseOracle) check(who int) {
	c, left := o.claims[who], o.amountsOf(who)
	kept := o.canKeep(c.promises, 0, left.sortedKeys(), left, map[*promise]string{})
	if !kept || slices.Max(slices.Collect(maps.Values(left))) > 0 {
		var asked []promise
		for _, p := range c.promises {
			asked = append(asked, *p)
		}
		o.fail("claim %d: got %s, want it to be what was asked for: %+v", who, o.describe(who, true), asked)
	}
	if host := o.hostOf(who); (c.region != "" && !o.has(host, c.region)) || host == c.avoided {
		o.fail("claim %d: got the host %s, want one below %q that is not %q", who, host, c.region, c.avoided)
	}
}

// randomPromise returns an amount of a class, and its words in a command.
func (o *promiseOracle) randomPromise(class, group string) (*promise, []string) {
	p := &promise{class: class, amount: 1 + o.rng.Int64N(2), group: group}
	if class == "PGPU" && group != "" {
		p.amount = 1
	}
	words := []string{fmt.Sprint(class, "=", p.amount)}
	p.terms.required = oneOf(o.rng, map[string][]string{
		"PCPU": {"", "CUSTOM_FAST", "+2"}, "DISK_GB": {"", "CUSTOM_SSD"}, "SRIOV_NET_VF": {"", "CUSTOM_INNER", "CUSTOM_OUTER"},
		"IPV4_ADDRESS": {"", "CUSTOM_PUBLIC", "CUSTOM_PRIVATE"}, "PGPU": {"", h100, t4},
	}[class]...)
	switch {
	case p.terms.required != "":
		words = append(words, p.terms.required)
	case class == "PCPU" && group == "" && o.rng.IntN(2) == 0:
		p.terms.device = "CUSTOM_RDMA"
		words = append(words, p.terms.device)
	case o.rng.IntN(3) == 0:
		p.terms.forbidden = "CUSTOM_OLD"
		words = append(words, "!CUSTOM_OLD")
	}
	if group != "" {
		return p, []string{group + ":" + strings.Join(words, ",")}
	}
	return p, words
}

var oracleClasses = []string{"PCPU", "DISK_GB", "SRIOV_NET_VF", "IPV4_ADDRESS", "PGPU"}

// find makes a new claim, or three that are spread.
func (o *promiseOracle) find(who int) {
	c := &oracleClaim{}
	var args []string
	var groups []*promise
	ask := func(class, group string) {
		p, words := o.randomPromise(class, group)
		c.promises, args = append(c.promises, p), append(args, words...)
		if group != "" {
			groups = append(groups, p)
		}
	}
	ask("PCPU", oneOf(o.rng, "", "cpu"))
	for _, class := range oracleClasses[1:] {
		for _, group := range []string{"", "x" + class, "y" + class} {
			if o.rng.IntN(6) == 0 {
				ask(class, strings.ToLower(group))
			}
		}
	}
	if o.rng.IntN(2) == 0 {
		args = append(args, "--isolate")
		for i, p := range groups {
			p.apartFrom = groups[:i]
		}
	}
	if last := c.promises[len(c.promises)-1]; len(groups) > 1 && groups[0].group == "cpu" && last.group != "" && last.class == "PGPU" {
		last.below = groups[0]
		args = append(args, "--subtree=cpu,"+last.group)
	}
	count := 1
	if !o.twins {
		c.region, c.avoided = oneOf(o.rng, "", "eu", "us"), oneOf(o.rng, "none", "none", "eu-r1", "us-r0")
		if c.region != "" {
			args = append(args, "--below="+c.region)
		}
		if c.avoided != "none" {
			args = append(args, "--avoid="+c.avoided)
		}
		if o.rng.IntN(4) == 0 {
			count, c.peers = 3, []int{who, who + 1, who + 2}
			args = append(args, "--count=3", "--spread=rack")
		}
	}
	if !o.try(who, "new %s", strings.Join(args, " ")) {
		return
	}
	for i := range count {
		own := *c
		own.promises = slices.Clone(c.promises)
		o.claims[who+i] = &own
	}
}

func (c *oracleClaim) ofClass(class string) []*promise {
	return slices.DeleteFunc(slices.Clone(c.promises), func(p *promise) bool { return p.class != class })
}

// grow adds an amount. Unless it says which kind it wants, it must be like the claim's.
func (o *promiseOracle) grow(who int) {
	c, before := o.claims[who], o.amountsOf(who)
	p, words := o.randomPromise(oneOf(o.rng, oracleClasses...), oneOf(o.rng, "", "", fmt.Sprint("more", len(o.commands))))
	if !o.try(who, "add %s", strings.Join(words, " ")) {
		return
	}
	if same := c.ofClass(p.class); len(same) > 0 && p.terms == (promiseTerms{}) {
		if !slices.ContainsFunc(same, func(other *promise) bool { return other.terms != same[0].terms }) {
			p.terms = same[0].terms
		}
		for key := range o.amountsOf(who) {
			isOfKind := func(old modelKey) bool {
				return old.class == key.class && o.kindOf(old.provider, old.class) == o.kindOf(key.provider, key.class)
			}
			if !slices.ContainsFunc(before.sortedKeys(), isOfKind) {
				o.fail("claim %d: got %v, want the kind that it has", who, key)
			}
		}
	}
	c.promises = append(c.promises, p)
}

// shrink drops a class, unless nothing would be left on the host.
func (o *promiseOracle) shrink(who int) {
	c := o.claims[who]
	class := oneOf(o.rng, c.promises...).class
	staysOnHost := slices.ContainsFunc(o.amountsOf(who).sortedKeys(), func(key modelKey) bool { return key.class != class && o.has(key.provider, "host") })
	if staysOnHost && o.try(who, "drop %s", class) {
		c.promises = slices.DeleteFunc(c.promises, func(p *promise) bool { return p.class == class })
	}
}

// replace writes the claim again, in another order and without conditions. Its public addresses change to the other pool if that has room.
func (o *promiseOracle) replace(who int) {
	has := o.amountsOf(who)
	from, to := modelKey{"public", "IPV4_ADDRESS"}, modelKey{"public2", "IPV4_ADDRESS"}
	free := int64(9)
	for other := range o.claims {
		free -= o.amountsOf(other)[to]
	}
	if has[from] > 0 && has[from] <= free && has[to] == 0 {
		has[to] = has[from]
		delete(has, from)
	}
	var parts []string
	for _, key := range has.sortedKeys() {
		parts = append(parts, fmt.Sprintf("%s:%s=%d", key.provider, key.class, has[key]))
	}
	o.try(who, "name %s", strings.Join(parts, " "))
}

// shapeOf returns what a move must preserve: the parts of each class with their kinds, or for CPUs and GPUs the total of each kind.
func (o *promiseOracle) shapeOf(has amounts) (parts []string) {
	totals := map[string]int64{}
	for key, amount := range has {
		if kind := key.class + " " + o.kindOf(key.provider, key.class); key.class == "PCPU" || key.class == "PGPU" {
			totals[kind] += amount
		} else {
			parts = append(parts, fmt.Sprint(kind, " ", amount))
		}
	}
	slices.Sort(parts)
	return append(parts, fmt.Sprint(totals))
}

// unevenness returns the number of pairs of a spread's claims that share a rack.
func (o *promiseOracle) unevenness(peers []int) (pairs int) {
	inRack := map[string]int{}
	for _, who := range peers {
		if o.claims[who].peers != nil {
			rack := o.above(o.hostOf(who), "CUSTOM_RACK")
			pairs += inRack[rack]
			inRack[rack]++
		}
	}
	return pairs
}

// move moves the claim, or one of its parts, in one of several ways.
func (o *promiseOracle) move(who int) {
	c, before, stored := o.claims[who], o.amountsOf(who), o.describe(who, true)
	source, uneven := o.hostOf(who), o.unevenness(c.peers)
	isPart := false
	var moved bool
	switch way := o.rng.IntN(6); {
	case way == 0:
		source, isPart = oneOf(o.rng, before.sortedKeys()...).provider, true
		if len(before) == 1 || !slices.ContainsFunc(before.sortedKeys(), func(key modelKey) bool { return key.provider != source && o.has(key.provider, "host") }) {
			return
		}
		moved = o.try(who, "move --from=%s", source)
	case way == 1 && !o.twins:
		if moved = o.try(who, "move CUSTOM_FAST"); moved && !o.has(o.hostOf(who), "CUSTOM_FAST") {
			o.fail("claim %d: got the host %s, want a fast one", who, o.hostOf(who))
		}
	case way == 2 && !o.twins:
		region := oneOf(o.rng, "eu", "us")
		if moved = o.try(who, "move --below=%s", region); moved && region != c.region {
			c.region = ""
		}
	case way == 3:
		if moved = o.try(who, "move --keep"); moved {
			o.abortOrFinish(who, source, before, stored)
			if o.hostOf(who) == source {
				return
			}
		}
	default:
		moved = o.try(who, "move")
	}
	switch after := o.amountsOf(who); {
	case !moved && o.twins && !isPart:
		o.fail("claim %d: %s does not fit an idle copy of its host", who, stored)
	case !moved:
	case slices.ContainsFunc(after.sortedKeys(), func(key modelKey) bool { return o.has(key.provider, source) }):
		o.fail("claim %d: got %v, want nothing on %s", who, after, source)
	case !slices.Equal(o.shapeOf(after), o.shapeOf(before)):
		o.fail("claim %d: got the shape %q, want %q", who, o.shapeOf(after), o.shapeOf(before))
	case o.unevenness(c.peers) > uneven:
		o.fail("claim %d: got %d pairs of its peers in one rack, want at most %d", who, o.unevenness(c.peers), uneven)
	}
}

// abortOrFinish ends a migration. An abort must restore the claim, also its conditions.
func (o *promiseOracle) abortOrFinish(who int, source string, before amounts, stored string) {
	dropped := source
	if o.rng.IntN(2) == 0 {
		for key := range o.amountsOf(who) {
			if before[key] == 0 {
				dropped = o.above(key.provider, "host")
			}
		}
	}
	if !o.try(who, "drop %s", dropped) {
		o.fail("claim %d: the drop of a side was refused", who)
	}
	if dropped != source {
		o.counts["abort"]++
		if got := o.describe(who, true); got != stored {
			o.fail("claim %d: got %s after an abort, want %s", who, got, stored)
		}
	}
}

// forget moves the claim with new conditions. Only those of its addresses remain.
func (o *promiseOracle) forget(who int) {
	c := o.claims[who]
	if o.twins || c.ofClass("PCPU") == nil || !o.try(who, "move --forget CUSTOM_FAST") {
		return
	}
	o.counts["forget"]++
	*c = oracleClaim{promises: c.promises}
	for i, p := range c.promises {
		if p.class != "IPV4_ADDRESS" {
			c.promises[i] = &promise{class: p.class, amount: p.amount}
		}
		if p.class == "PCPU" {
			c.promises[i].terms.required = "CUSTOM_FAST"
		}
	}
}

// After any sequence of changes, each claim still meets the questions that made it, unless the caller has said otherwise.
// A claim that is alone also fits an idle copy of its host.
func TestClaimsKeepMeetingTheirQuestions(t *testing.T) {
	rng, counts := rand.New(rand.NewPCG(testseed.Get(t), 0)), map[string]int{}
	for round := range 100 {
		twins := round%4 != 0
		farm := randomRegions(rng, twins)
		o := &promiseOracle{oracleFarm: farm, claimScript: claimScript{t, farmOf(t, farm.lines...)}, rng: rng, twins: twins, claims: map[int]*oracleClaim{}, counts: counts}
		steps, maxClaims := 60, 6
		if twins {
			steps, maxClaims = 12, 1
		}
		for range steps {
			if who := rng.IntN(maxClaims); who >= len(o.claims) {
				o.find(len(o.claims))
			} else {
				oneOf(rng, o.move, o.move, o.move, o.move, o.grow, o.grow, o.shrink, o.replace, o.forget)(who)
			}
			for who := range o.claims {
				o.check(who)
			}
		}
		if err := o.state.Check(); err != nil {
			t.Fatal(err)
		}
	}
	for _, kind := range []string{"new", "move", "add", "drop", "name", "abort", "forget"} {
		if counts[kind] < 20 {
			t.Errorf("got only %d successes of the kind %s, want at least 20; all: %v", counts[kind], kind, counts)
		}
	}
}
