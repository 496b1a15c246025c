package foreignfile

import (
	"errors"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/internal/lazyregexp"
)

const agentAdvice = `No file is needed for real hosts: run "treenode agent" on each one, and it publishes the host with its GPUs
("treenode agent --once" does so one time). To describe hosts yourself, write YAML like this:

  providers:
  - name: gpu01
    traits: [COMPUTE_NODE]
    inventories: {VCPU: 64, MEMORY_MB: 512GiB}
    children:
    - {name: gpu01-gpu-0, inventories: {PGPU: 1}}`

// foreignFormats recognizes files in which people already list their hosts. The first match wins.
var foreignFormats = []struct {
	name    string
	pattern *lazyregexp.Regexp
}{
	{"the output of nvidia-smi -L", lazyregexp.New(`(?m)^\s*(\S+: )?GPU \d+: .*\(UUID: `)},
	{"the output of nvidia-smi", lazyregexp.New(`NVIDIA-SMI \d|=NVSMI LOG=|<nvidia_smi_log>`)},
	{"Slurm's gres.conf", lazyregexp.New(`(?im)^[ \t]*(AutoDetect=|(NodeName=.*[ \t])?Name=\w+([ \t].*)?[ \t](File|Count|Type)=)`)},
	{"Slurm's slurm.conf or node list", lazyregexp.New(`(?im)^[ \t]*(NodeName|PartitionName|ClusterName|SlurmctldHost)=|^(PARTITION|NODELIST) +[A-Z]+ `)},
	{"a Kubernetes object or list", lazyregexp.New(`(?m)^apiVersion:|"apiVersion"\s*:|^NAME +STATUS +ROLES `)},
	{"an Ansible inventory", lazyregexp.New(`(?m)\bansible_\w+"?\s*[=:]|^\[[\w.-]+:(vars|children)\]|^[\w.-]+:\s*\n +(hosts|children|vars):|"hostvars"\s*:|` +
		`^\[[\w.-]+\][ \t]*\n(\s*[#;].*\n)*\s*[\w.:\[\]-]+([ \t]+\w+=.*|[ \t]*)$`)},
	{"a spreadsheet or table (CSV)", lazyregexp.New(`(?m)^("[^"\n]*"|[^\s"#:,;{}\[\]-][^\n\t:,;{}\[\]]*)[,;\t][^\n{}]*\n("[^"\n]*"|[^\s"#:,;{}][^\n\t:,;{}]*)[,;\t]|^\+-+[-+]*\+$|^\|.*\|.*\|$`)},
}

var (
	providersKey = lazyregexp.New(`(?m)^\s*providers\s*:|"providers"\s*:`)
	opsKey       = lazyregexp.New(`(?m)^ops\s*:|^\s*\{?\s*"ops"\s*:`)
)

// Describe names the format of a file that was written for another tool, and says what
// to do instead. It returns "" if content may be a provider file with a mistake.
func Describe(name string, content []byte) string {
	const maxSniffBytes = 64 << 10
	text, err := input.Text(name, content)
	if errors.Is(err, input.ErrWorkbook) {
		return "this is a spreadsheet workbook, which treenode does not read.\n" + agentAdvice
	}
	if err != nil {
		text = content // spreadsheets are often saved in a legacy code page
	}
	text = text[:min(len(text), maxSniffBytes)]
	if opsKey.Match(text) {
		return `this is a list of operations ("ops"), not of providers: run it with "treenode txn -f"`
	}
	if providersKey.Match(text) {
		return ""
	}
	for _, format := range foreignFormats {
		if format.pattern.Match(text) {
			return "this looks like " + format.name + ", which treenode does not read.\n" + agentAdvice
		}
	}
	return ""
}
