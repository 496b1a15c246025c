package flavorfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cluster/input"
	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/search"
	"github.com/treenode/treenode/internal/reloader"
	"github.com/treenode/treenode/transport/api"
	"github.com/treenode/treenode/transport/wire"
)

// maxFileBytes limits a flavors file. It parses in half a second, and fits the maximum number of
// flavors with a page of extra specs each.
const maxFileBytes = 1 << 20

// flavor is a named query. Its fields use the syntax of the command-line flags.
type flavor struct {
	Name        string   `yaml:"name"`
	Resources   string   `yaml:"resources"`
	GPUs        string   `yaml:"gpus"`
	Model       string   `yaml:"model"`
	GPUMemory   string   `yaml:"gpu_memory"`
	Traits      []string `yaml:"traits"`
	MemberOf    []string `yaml:"member_of"`
	Groups      []string `yaml:"groups"`
	SameSubtree []string `yaml:"same_subtree"`
	Isolate     bool     `yaml:"isolate"`
	InOne       string   `yaml:"in_one"`
}

func (f flavor) question() (wire.Question, error) {
	q := search.Flags{Traits: f.Traits, Members: f.MemberOf, Groups: f.Groups, Subtrees: f.SameSubtree, Isolate: f.Isolate, InOne: f.InOne}
	q.GPUFlags = search.GPUFlags{GPUs: f.GPUs, Model: f.Model, GPUMemory: f.GPUMemory}
	var args []string
	if f.Resources != "" {
		args = append(args, f.Resources)
	}
	return q.Question(args)
}

// Read reads a list of flavors in treenode's format or as the openstack command prints them. The
// list may be at the top level or under the key "flavors". Read warns on standard error of each condition
// that the questions lack.
func Read(cmd *cobra.Command, path string) (names []string, questions []wire.Question, err error) {
	file, err := cmdutil.ReadDocument(cmd, path, maxFileBytes)
	if err != nil {
		return nil, nil, err
	}
	var r reader
	names, questions, err = r.read(file)
	for _, warning := range r.warnings {
		fmt.Fprintln(cmd.ErrOrStderr(), "warning:", warning)
	}
	return names, questions, err
}

// reader reads one file.
type reader struct {
	allowEmpty bool // an empty RAM or VCPUs column counts as 0
	warnings   []string
}

func (r *reader) read(file document.Value) (names []string, questions []wire.Question, err error) {
	list, isList := file.List()
	if !isList {
		var named struct {
			Flavors []document.Value `yaml:"flavors"`
		}
		if err := file.Into(&named); err != nil {
			return nil, nil, cmdutil.Usagef("%w", withFormatHint(file, err))
		}
		list = named.Flavors
	}
	if len(list) > wire.FitQuestionsMax {
		return nil, nil, cmdutil.Usagef("%w", file.Refuse("there are %d flavors; the maximum is %d", len(list), wire.FitQuestionsMax))
	}
	for _, one := range list {
		name, question, err := r.readFlavor(one)
		if err != nil {
			return nil, nil, cmdutil.Usagef("%w", err)
		}
		names, questions = append(names, name), append(questions, question)
	}
	return names, questions, nil
}

func (r *reader) readFlavor(v document.Value) (name string, q wire.Question, err error) {
	keys, err := v.Keys()
	if err != nil {
		return "", q, err
	}
	for key := range keys {
		if slices.Contains([]string{"Name", "RAM", "VCPUs"}, key) {
			return r.readNovaFlavor(v)
		}
	}
	var f flavor
	if err := v.Into(&f); err != nil {
		return "", q, withFormatHint(v, err)
	}
	if input.Trim(f.Name) == "" {
		return "", q, v.Refuse("a flavor needs a name")
	}
	if q, err = f.question(); err != nil {
		return "", q, v.Refuse("flavor %q: %w", f.Name, err)
	}
	return f.Name, q, nil
}

// withFormatHint adds advice to err if v is a flavor from "openstack flavor show" or Nova's API.
func withFormatHint(v document.Value, err error) error {
	keys, keysErr := v.Keys()
	if keysErr != nil {
		return err
	}
	for key := range keys {
		if key == "vcpus" {
			return fmt.Errorf("%w\nFor Nova's flavors, use the output of \"openstack flavor list --all --long -f json\"", err)
		}
	}
	return err
}

// resemblesNovaColumn reports whether key is, or may be a misspelling of, a column that affects the
// query.
func resemblesNovaColumn(key string) bool {
	key = strings.ToLower(input.Trim(key))
	columns := []string{"name", "ram", "disk", "ephemeral", "vcpus", "swap", "properties", "extra_specs", "memory", "gpus", "resources", "traits"}
	return slices.Contains(columns, key) || len(cmdutil.Nearest(key, columns)) > 0
}

// readNovaFlavor reads a flavor printed by the openstack command. It rejects output made without
// --long: that lacks the extra specs, so the counts would be too high.
func (r *reader) readNovaFlavor(v document.Value) (name string, q wire.Question, err error) {
	var f struct {
		Name        string         `yaml:"Name"`
		RAM         int64          `yaml:"RAM"`
		Disk        int64          `yaml:"Disk"`
		Ephemeral   int64          `yaml:"Ephemeral"`
		VCPUs       int64          `yaml:"VCPUs"`
		Swap        document.Value `yaml:"Swap"`
		Properties  document.Value `yaml:"Properties"`
		ID          string         `yaml:"ID"`
		Public      document.Value `yaml:"Is Public"`
		Factor      document.Value `yaml:"RXTX Factor"`
		Description string         `yaml:"Description"`
	}
	keys, err := v.Keys()
	if err != nil {
		return "", q, err
	}
	// Other tools add columns. A key that resembles one that matters is a typo, and is rejected.
	isExtra := func(key string) bool { return !resemblesNovaColumn(key) }
	if err := v.IntoIgnoring(&f, isExtra); err != nil {
		return "", q, err
	}
	f.Name = cmp.Or(input.Trim(f.Name), input.Trim(f.ID))
	if f.Name == "" {
		return "", q, v.Refuse("a flavor needs a Name or an ID")
	}
	long := f.ID == "" && f.Public.Empty() // a hand-written flavor needs no --long
	for key := range keys {
		long = long || key == "Properties"
	}
	nova := novaFlavor{VCPUs: f.VCPUs, RAM: f.RAM, Disk: f.Disk, Ephemeral: f.Ephemeral}
	if text, _ := f.Swap.Text(); text != "" {
		if err := f.Swap.Into(&nova.Swap); err != nil {
			return "", q, err
		}
	}
	nova.Specs, err = parseExtraSpecs(f.Properties)
	if err != nil {
		return "", q, err
	}
	for key, value := range keys {
		// Reading an empty amount as 0 would overstate the count.
		if value.Empty() && !r.allowEmpty && nova.usesColumn(key) {
			return "", q, value.Refuse("a whole number is needed")
		}
	}
	if !long {
		return "", q, v.Refuse("flavor %q has no Properties: list the flavors with --long", f.Name)
	}
	if q, err = nova.question(); err != nil {
		return "", q, v.Refuse("flavor %q: %w", f.Name, err)
	}
	if len(q.Groups) == 0 {
		return "", q, v.Refuse("flavor %q requests no resources: VCPUs, RAM or Properties are missing", f.Name)
	}
	r.warnings = append(r.warnings, nova.uncountedWarnings(f.Name, q)...)
	return f.Name, wire.Question{Query: placementQuery(q)}, nil
}

// Open loads a node's flavors file. It returns a function that returns the last valid flavors, and the file's
// reloader. Both are nil if path is empty. The warnings of Read are logged whenever the file is loaded.
func Open(cmd *cobra.Command, path string, log hclog.Logger) (func() ([]api.Flavor, error), *reloader.Reloader, error) {
	if path == "" {
		return nil, nil, nil
	}
	var current atomic.Pointer[[]api.Flavor]
	r := &reloader.Reloader{Name: "flavors"}
	r.Read = func() (reloader.Version, error) {
		text, err := readText(cmd, path)
		apply := func() error {
			flavors, err := parseServerFlavors(path, text, log)
			if err == nil {
				current.Store(&flavors)
			}
			return err
		}
		return reloader.Version{Content: text, Apply: apply}, err
	}
	r.Report = func(_ bool, err error) {
		if err != nil {
			log.Error("failed to reload the flavors file; keeping the previous flavors", "error", err)
		}
	}
	if err := r.Load(); err != nil {
		return nil, nil, cmdutil.SettingErrorf("flavors-file", "%w", err)
	}
	if info, err := os.Stat(path); path == "-" || (err == nil && !info.Mode().IsRegular()) {
		r = nil // standard input and pipes can be read only once
	}
	return func() ([]api.Flavor, error) { return *current.Load(), nil }, r, nil
}

func readText(cmd *cobra.Command, path string) ([]byte, error) {
	if path == "-" {
		return io.ReadAll(io.LimitReader(cmd.InOrStdin(), maxFileBytes+1))
	}
	return reloader.ReadFile(path, maxFileBytes)
}

func parseServerFlavors(path string, text []byte, log hclog.Logger) ([]api.Flavor, error) {
	file, err := cmdutil.ParseDocument(path, bytes.NewReader(text), maxFileBytes)
	if err != nil {
		return nil, err
	}
	// Earlier versions accept empty amounts, and a node must still start after an upgrade.
	r := reader{allowEmpty: true}
	names, questions, err := r.read(file)
	if err != nil {
		return nil, err
	}
	all := make([]api.Flavor, len(names))
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return nil, fmt.Errorf("%s has two flavors named %q", path, name)
		}
		all[i] = api.Flavor{Name: name, Question: questions[i]}
	}
	for _, warning := range r.warnings {
		log.Warn(warning, "file", path)
	}
	return all, nil
}
