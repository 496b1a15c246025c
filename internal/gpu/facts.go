package gpu

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
)

// The resource classes.
const (
	Class       = "PGPU"            // a card, a MIG instance or a partition
	RecordClass = "CUSTOM_GPU_INFO" // the class of the device that Facts.Record returns
)

// The traits, and the prefixes of those that carry a value.
const (
	TraitPrefix    = "CUSTOM_GPU_"
	ModelPrefix    = TraitPrefix + "MODEL_"
	MemoryPrefix   = TraitPrefix + "MEMORY_"
	LinkPrefix     = TraitPrefix + "LINK_"
	TraitMIG       = TraitPrefix + "MIG"
	TraitPartition = TraitPrefix + "PARTITION"
	TraitUnusable  = TraitPrefix + "UNUSABLE"
)

// TraitSimulated marks the GPUs of an example, which no machine has. It is not one of
// the Facts, and the agent never sets it.
const TraitSimulated = TraitPrefix + "SIMULATED"

// maxModelBytes keeps a model's trait and identifier within the store's 255 bytes.
const maxModelBytes = 200

// unknownModel is the record's identifier if the model is not known.
const unknownModel = "unknown"

// Part says whether a device is a whole card.
type Part uint8

// The parts.
const (
	Whole     Part = iota
	MIG            // an NVIDIA MIG instance; a process can use only one
	Partition      // an AMD compute partition
)

// Facts describes one GPU. The zero value means that nothing is known.
type Facts struct {
	// Model is the driver's name for the card. For a MIG instance, " MIG " and the
	// profile follow: "NVIDIA A100-SXM4-80GB MIG 1g.20gb".
	Model string
	// MemoryMiB is the memory that the driver reports; 0 if unknown.
	MemoryMiB int64
	// Index is nvidia-smi's or ROCr's index, or "1:2" for instance 2 of GPU 1.
	Index string
	// Link numbers the host's groups of linked GPUs from 1; 0 means not linked.
	Link int
	Part Part
	// Unusable is why programs on the host cannot use the GPU; empty if they can.
	Unusable string
	// Fault is set while the GPU is broken or not ready. Only the record stores it.
	Fault Fault

	// statedGiB is the nominal memory from the trait. It is used if the provider has no record.
	statedGiB int64
}

// record is the metadata of the named device.
type record struct {
	MemoryMiB int64  `json:"memory_mib,omitempty"`
	Index     string `json:"index,omitempty"`
	Unusable  string `json:"unusable,omitempty"`
	Fault     Fault  `json:"fault,omitzero"`
}

// Traits returns the sorted traits that store f.
func (f Facts) Traits() []string {
	var traits []string
	if words := Words(f.shortenedModel()); len(words) > 0 {
		traits = append(traits, ModelPrefix+strings.Join(words, "_"))
	}
	if gib := f.NominalGiB(); gib > 0 {
		traits = append(traits, MemoryPrefix+sizeWord(gib))
	}
	if f.Link > 0 {
		traits = append(traits, LinkPrefix+strconv.Itoa(f.Link))
	}
	switch f.Part {
	case MIG:
		traits = append(traits, TraitMIG)
	case Partition:
		traits = append(traits, TraitPartition)
	case Whole:
	}
	if f.Unusable != "" {
		traits = append(traits, TraitUnusable)
	}
	slices.Sort(traits)
	return traits
}

// Record returns the named device of class RecordClass that stores the rest of f.
func (f Facts) Record() (identifier, metadata string) {
	data, _ := json.Marshal(record{f.MemoryMiB, f.Index, f.Unusable, f.Fault}) //nolint:errchkjson // strings and a number
	return cmp.Or(f.shortenedModel(), unknownModel), string(data)
}

func (f Facts) shortenedModel() string {
	return strings.ToValidUTF8(f.Model[:min(len(f.Model), maxModelBytes)], "")
}

// Read returns the facts of a provider with the given traits and the given device of
// class RecordClass; pass empty strings if it has none. If the two disagree, the
// traits win, because searches see only them. Read returns the zero Facts for a
// provider that has neither.
func Read(traits []string, identifier, metadata string) Facts {
	var f Facts
	for _, trait := range traits {
		f.AddTrait(trait)
	}
	var r record
	if json.Unmarshal([]byte(metadata), &r) != nil {
		r = record{} // the record only adds detail
	}
	f.Index, f.Fault = r.Index, r.Fault
	if f.Model != "" && slices.Equal(Words(f.Model), Words(identifier)) {
		f.Model = identifier
	}
	if f.statedGiB > 0 && nominalGiB(f.Model, r.MemoryMiB) == f.statedGiB {
		f.MemoryMiB, f.statedGiB = r.MemoryMiB, 0
	}
	if f.Unusable != "" {
		f.Unusable = cmp.Or(r.Unusable, f.Unusable)
	}
	return f
}

// AddTrait sets the fact that trait stores, and reports whether it stores one.
func (f *Facts) AddTrait(trait string) bool {
	switch trait {
	case TraitMIG:
		f.Part = MIG
		return true
	case TraitPartition:
		f.Part = Partition
		return true
	case TraitUnusable:
		f.Unusable = "it has the trait " + TraitUnusable
		return true
	}
	if name, ok := strings.CutPrefix(trait, ModelPrefix); ok && len(Words(name)) > 0 {
		f.Model = strings.Join(Words(name), " ")
		return true
	}
	if size, ok := strings.CutPrefix(trait, MemoryPrefix); ok && parseSize(size) > 0 {
		f.statedGiB = parseSize(size)
		return true
	}
	if link, ok := strings.CutPrefix(trait, LinkPrefix); ok && parseNumber(link) > 0 {
		f.Link = int(parseNumber(link))
		return true
	}
	return false
}

// IsTrait reports whether trait stores a fact. Other traits with TraitPrefix, such
// as CUSTOM_GPU_80GB, belong to operators.
func IsTrait(trait string) bool { return new(Facts).AddTrait(trait) }

// parseNumber returns the value of up to six digits without a leading zero, or 0.
func parseNumber(s string) int64 {
	if len(s) == 0 || len(s) > 6 || s[0] < '1' || s[0] > '9' {
		return 0
	}
	n, _ := strconv.ParseInt(s, 10, 64) // 0 on error
	return n
}
