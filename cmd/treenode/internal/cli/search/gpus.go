package search

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/quantity"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/transport/wire"
)

// GPUFlags ask for GPUs by number, model and memory. Empty strings mean "not given".
type GPUFlags struct {
	GPUs, Model, GPUMemory string
}

// gpuFlagNames are the flags of GPUFlags. Each is a request by itself.
var gpuFlagNames = []string{"gpus", "model", "gpu-memory"}

func (g *GPUFlags) add(f *pflag.FlagSet) {
	f.StringVar(&g.GPUs, "gpus", "", "this `number` of different GPUs, all of one model: the smallest that qualify, linked if possible")
	f.Var((*modelFlag)(&g.Model), "model", "only GPUs whose name has these whole `words`, such as a100 or \"rtx 4090\"; with ! and | as for --trait")
	f.StringVar(&g.GPUMemory, "gpu-memory", "", "only GPUs with at least this `size` of memory each, such as 40GiB")
}

// modelFlag collects the conditions of a repeated --model, as --trait does.
type modelFlag string

func (m *modelFlag) String() string { return string(*m) }
func (*modelFlag) Type() string     { return "string" }

func (m *modelFlag) Set(text string) error {
	if *m != "" && text != "" {
		*m += ","
	}
	*m += modelFlag(text)
	return nil
}

// Warnings implements cmdutil.Accumulator.
func (m *modelFlag) Warnings([]string) []string {
	if gpu.CheckPattern(string(*m)) != nil { // the request is rejected
		return nil
	}
	var warnings []string
	for _, name := range gpu.NamesWithIgnoredSigns(string(*m)) {
		warnings = append(warnings, fmt.Sprintf("%q is read as %q, because only the letters A to Z and digits count in a name; "+
			"write 'a100,!pcie' to exclude a word, and 'a100|h100' to accept several models", name, strings.ToLower(strings.Join(gpu.Words(name), " "))))
	}
	return warnings
}

// AsksForGPUs reports whether any of the flags is given.
func (g *GPUFlags) AsksForGPUs() bool { return *g != GPUFlags{} }

// Words returns the given flags as they are typed, without quotes.
func (g *GPUFlags) Words() []string {
	var words []string
	for i, value := range []string{g.GPUs, g.Model, g.GPUMemory} {
		if value != "" {
			words = append(words, "--"+gpuFlagNames[i], value)
		}
	}
	return words
}

// addTo adds the GPU flags to q. If q requests no PGPU, its first group must be the unnamed one, and
// --model or --gpu-memory implies --gpus 1, unless the number is known otherwise.
func (g *GPUFlags) addTo(q *wire.Question, knowsNumber bool) (err error) {
	if !g.AsksForGPUs() {
		return nil
	}
	q.GPUs = &wire.GPUs{Model: g.Model}
	if err := gpu.CheckPattern(g.Model); g.Model != "" && err != nil {
		return cmdutil.Usagef("--model: %w", err)
	}
	if g.GPUMemory != "" {
		q.GPUs.MemoryMiB, err = parseGPUMemory(g.GPUMemory)
		if err != nil {
			return err
		}
	}
	if HasPGPU(*q) {
		if g.GPUs != "" {
			return cmdutil.Usagef("--gpus and %s both give the number of GPUs: use one of them", gpu.Class)
		}
		return nil
	}
	if knowsNumber && g.GPUs == "" {
		return nil
	}
	q.GPUs.Count, err = quantity.Parse(gpu.Class, cmp.Or(g.GPUs, "1"), quantity.Down)
	if err != nil || q.GPUs.Count < 1 {
		return cmdutil.Usagef("--gpus: %q is not a whole number of at least 1", g.GPUs)
	}
	q.Groups[0].Resources[gpu.Class] = q.GPUs.Count // for code that reads only the groups
	return nil
}

// HasPGPU reports whether a group of the question, or its Placement query, asks for PGPU.
func HasPGPU(q wire.Question) bool {
	return strings.Contains(q.Query, gpu.Class) || slices.ContainsFunc(q.Groups, func(g wire.Group) bool { return g.Resources[gpu.Class] > 0 })
}

// parseGPUMemory returns a size in MiB. GB means GiB, as in the names of GPUs.
func parseGPUMemory(text string) (int64, error) {
	number := strings.TrimRight(text, " kKmMgGtTiIbB")
	unit := strings.ToUpper(strings.TrimSpace(text[len(number):]))
	if unit != "" && unit[0] != 'B' && slices.Contains([]string{"", "B", "I", "IB"}, unit[1:]) {
		if mib, err := quantity.Parse("MEMORY_MB", number+unit[:1]+"iB", quantity.DownToOne); err == nil && mib > 0 {
			return mib, nil
		}
	}
	return 0, cmdutil.Usagef("--gpu-memory: %q is not a size with a unit, such as 40GiB", text)
}

// gpuConditionText describes a condition on GPUs, or returns "" for other conditions.
func gpuConditionText(c wire.Condition) string {
	switch c.Kind {
	case "gpu_usable":
		return "usable GPU"
	case "gpu_model":
		return "--model " + c.Detail
	case "gpu_memory":
		return "--gpu-memory " + c.Detail
	case "gpu_not_mig":
		return "no MIG instance"
	case "gpu_one_model":
		return strings.TrimSuffix("one model: "+c.Detail, ": ")
	}
	return ""
}

// gpuShortfallText describes the GPUs that a machine lacks, or returns "" for other conditions.
func gpuShortfallText(l wire.Lack, c wire.Condition) string {
	gpus := "no GPU"
	if l.Most == 1 {
		gpus = "only 1 GPU"
	} else if l.Most > 1 {
		gpus = fmt.Sprintf("only %d GPUs", l.Most)
	}
	switch c.Kind {
	case "gpu_usable":
		return strings.Replace(gpus, "GPU", "usable GPU", 1)
	case "gpu_model":
		if strings.Contains(c.Detail, ",") && !strings.ContainsAny(c.Detail, "!|") {
			return fmt.Sprintf("%s of model %s (a comma requires all of these names; to accept any of them, write '%s')", gpus, c.Detail, strings.ReplaceAll(c.Detail, ",", "|"))
		}
		return gpus + " of model " + c.Detail
	case "gpu_memory":
		return gpus + " with " + c.Detail
	case "gpu_not_mig":
		return gpus + " besides MIG instances, which can't be combined"
	case "gpu_one_model":
		if c.Detail != "" {
			return gpus + " of model " + c.Detail
		}
		return gpus + " of one model"
	}
	return ""
}

// printGPUModels lists the models that exist, if none matches the question.
func printGPUModels(out io.Writer, models []wire.GPUModel) error {
	if len(models) == 0 {
		return nil
	}
	parts := make([]string, len(models))
	for i, m := range models {
		parts[i] = fmt.Sprintf("%d × %s", m.Count, cmp.Or(m.Name, "unknown model"))
	}
	_, err := fmt.Fprintf(out, "No GPU matches. There are: %s.\n", treeview.Printable(strings.Join(parts, ", ")))
	return err
}
