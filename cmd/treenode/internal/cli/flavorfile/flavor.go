package flavorfile

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// novaFlavor is what Nova knows of a flavor.
type novaFlavor struct {
	RAM, Disk, Ephemeral, VCPUs int64
	Swap                        int64 // MiB
	Specs                       map[string]string
}

// specKey is an extra spec that names a class or a trait, perhaps of a group.
var specKey = lazyregexp.New(`^(resources|trait)([a-zA-Z0-9_-]{1,64})?:(.+)$`)

// specPair is the first of key='value', key='value'; some clients leave out the quotes.
var specPair = lazyregexp.New(`^\s*([^\s,=][^,=]*)=(?:'([^']*)'|"([^"]*)"|([^'",=]*))\s*(?:,|$)`)

// question is what Nova asks the Placement API for a server of the flavor that boots from
// an image without properties: what its extra specs say of classes, traits and groups
// first, and what they leave open by the flavor's own amounts.
func (f novaFlavor) question() (wire.Question, error) {
	var asked wire.Question
	specs := f.Specs
	groups := map[string]*wire.Group{}
	group := func(name string) *wire.Group {
		if groups[name] == nil {
			groups[name] = &wire.Group{Name: name, Resources: map[string]int64{}}
		}
		return groups[name]
	}
	given := map[string]bool{}
	add := func(name, class string, amount int64) {
		given[class] = true
		group(name).Resources[class] = amount
	}
	for _, key := range slices.Sorted(maps.Keys(specs)) {
		parts := specKey.FindStringSubmatch(key)
		switch {
		case parts == nil:
		case parts[1] == "trait" && specs[key] == "forbidden":
			group(parts[2]).Forbidden = append(group(parts[2]).Forbidden, parts[3])
		case parts[1] == "trait":
			group(parts[2]).Traits = append(group(parts[2]).Traits, parts[3])
		default:
			amount, err := input.Whole(specs[key])
			if err != nil || amount < 0 {
				return asked, fmt.Errorf("%s: %q is not an amount", key, specs[key])
			}
			add(parts[2], parts[3], amount)
		}
	}
	asked.Isolate = specs["group_policy"] == "isolate"
	if err := f.pinned(specs, add); err != nil {
		return asked, err
	}
	for name, amount := range map[string]int64{"VCPUs": f.VCPUs, "RAM": f.RAM, "Disk": f.Disk, "Ephemeral": f.Ephemeral, "Swap": f.Swap} {
		if amount < 0 {
			return asked, fmt.Errorf("%s: %d is not an amount", name, amount)
		}
	}
	if !given["VCPU"] && !given["PCPU"] {
		add("", "VCPU", f.VCPUs)
	}
	if !given["MEMORY_MB"] {
		add("", "MEMORY_MB", f.RAM)
	}
	if !given["DISK_GB"] {
		add("", "DISK_GB", f.Disk+f.Ephemeral+(f.Swap+1023)/1024)
	}
	if isTrue(specs["hw:mem_encryption"]) {
		add("", "MEM_ENCRYPTION_CONTEXT", 1)
	}
	group("").Traits = append(group("").Traits, traitsOf(specs)...)
	if specs["hw:cpu_thread_policy"] == "isolate" {
		group("").Forbidden = append(group("").Forbidden, "HW_CPU_HYPERTHREADING")
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		g := groups[name]
		maps.DeleteFunc(g.Resources, func(_ string, amount int64) bool { return amount == 0 })
		if len(g.Resources) > 0 {
			asked.Groups = append(asked.Groups, *g)
		}
	}
	return asked, nil
}

// placementQuery is the question of a flavor as Nova sends it to the Placement API: that is
// how it is to be answered, too.
func placementQuery(q wire.Question) string {
	values := url.Values{}
	for _, g := range q.Groups {
		var resources []string
		for _, class := range slices.Sorted(maps.Keys(g.Resources)) {
			resources = append(resources, fmt.Sprintf("%s:%d", class, g.Resources[class]))
		}
		values.Set("resources"+g.Name, strings.Join(resources, ","))
		traits := slices.Clone(g.Traits)
		for _, t := range g.Forbidden {
			traits = append(traits, "!"+t)
		}
		if traits != nil {
			values.Set("required"+g.Name, strings.Join(traits, ","))
		}
	}
	if q.Isolate {
		values.Set("group_policy", "isolate")
	} else if len(q.Groups) > 1 {
		values.Set("group_policy", "none")
	}
	return values.Encode()
}

// traitsOf are those that extra specs without a trait's name need.
func traitsOf(specs map[string]string) []string {
	var all []string
	if specs["hw:cpu_thread_policy"] == "require" {
		all = append(all, "HW_CPU_HYPERTHREADING")
	}
	switch specs["hw:tpm_version"] {
	case "1.2":
		all = append(all, "COMPUTE_SECURITY_TPM_1_2")
	case "2.0":
		all = append(all, "COMPUTE_SECURITY_TPM_2_0")
	}
	if specs["os:secure_boot"] == "required" {
		all = append(all, "COMPUTE_SECURITY_UEFI_SECURE_BOOT")
	}
	if specs["hw:pci_numa_affinity_policy"] == "socket" {
		all = append(all, "COMPUTE_SOCKET_PCI_NUMA_AFFINITY")
	}
	return all
}

// pinned asks for processors of their own where the extra specs want them.
func (f novaFlavor) pinned(specs map[string]string, add func(group, class string, amount int64)) error {
	var own int64
	switch specs["hw:cpu_policy"] {
	case "dedicated":
		own = f.VCPUs
	case "mixed":
		mask := specs["hw:cpu_dedicated_mask"]
		if mask == "" {
			mask = specs["hw:cpu_realtime_mask"]
		}
		var err error
		if own, err = maskSize(mask, f.VCPUs); err != nil {
			return err
		}
		add("", "VCPU", f.VCPUs-own)
	default:
		return nil
	}
	if specs["hw:emulator_threads_policy"] == "isolate" {
		own++
	}
	add("", "PCPU", own)
	return nil
}

// maskSize counts the processors of a mask such as 0-3,^2; one that begins with ^ leaves
// some out of all.
func maskSize(mask string, all int64) (int64, error) {
	in := map[int64]bool{}
	mask = strings.TrimSpace(mask)
	if strings.HasPrefix(mask, "^") {
		mask = fmt.Sprintf("0-%d,%s", all-1, mask)
	}
	for _, out := range []bool{false, true} {
		for part := range strings.SplitSeq(mask, ",") {
			part, not := strings.CutPrefix(strings.TrimSpace(part), "^")
			if not != out {
				continue
			}
			first, last, isRange := strings.Cut(part, "-")
			if !isRange {
				last = first
			}
			from, err := strconv.ParseInt(strings.TrimSpace(first), 10, 64)
			to, otherErr := strconv.ParseInt(strings.TrimSpace(last), 10, 64)
			if err != nil || otherErr != nil || from < 0 || to >= all || from > to {
				return 0, fmt.Errorf("mask %q: %q is not within the %d processors", mask, part, all)
			}
			for n := from; n <= to; n++ {
				in[n] = !out
			}
		}
	}
	var size int64
	for _, is := range in {
		if is {
			size++
		}
	}
	return size, nil
}

// specsOf reads extra specs: a map, or one text in older clients.
func specsOf(v document.Value) (map[string]string, error) {
	text, isText := v.Text()
	if !isText {
		specs := map[string]string{}
		if err := v.Into(&specs); err != nil {
			return nil, err
		}
		return specs, nil
	}
	specs := map[string]string{}
	for rest := text; strings.TrimSpace(rest) != ""; {
		pair := specPair.FindStringSubmatch(rest)
		if pair == nil {
			return nil, v.Refuse("%q is not of the form key='value', key='value'", rest)
		}
		specs[pair[1]] = pair[2] + pair[3] + strings.TrimSpace(pair[4])
		rest = rest[len(pair[0]):]
	}
	return specs, nil
}

func isTrue(text string) bool {
	is, err := input.Bool(text)
	return err == nil && is
}
