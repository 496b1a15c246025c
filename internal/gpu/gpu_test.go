package gpu

import (
	"slices"
	"strings"
	"testing"
)

func TestNominalMemoryAndShortName(t *testing.T) {
	for _, tt := range []struct {
		model    string
		mib, gib int64
		short    string
	}{
		{"Tesla T4", 15360, 16, "T4 16GB"},
		{"Tesla T4", 15079, 16, "T4 16GB"}, // drivers before 510 leave out their own memory too
		{"NVIDIA A10", 22731, 24, "A10 24GB"},
		{"Quadro RTX 6000", 22698, 24, "Quadro RTX 6000 24GB"},
		{"Tesla K80", 11441, 12, "K80 12GB"},
		{"NVIDIA A10G", 23028, 24, "A10G 24GB"},
		{"NVIDIA L40S", 46068, 48, "L40S 48GB"},
		{"NVIDIA GeForce RTX 4090", 24564, 24, "RTX 4090 24GB"},
		{"NVIDIA GeForce RTX 2080 Ti", 11264, 11, "RTX 2080 Ti 11GB"},
		{"NVIDIA H100 80GB HBM3", 81559, 80, "H100 80GB"},
		{"NVIDIA H200", 143771, 141, "H200 141GB"},
		{"Tesla V100-SXM3-32GB", 32768, 32, "V100 32GB"},
		{"NVIDIA A100-SXM4-80GB MIG 1g.20gb", 19968, 20, "A100 MIG 1g.20gb"},
		{"NVIDIA H100 NVL MIG 1g.12gb", 11008, 12, "H100 NVL MIG 1g.12gb"},
		{"AMD Instinct MI210", 65520, 64, "MI210 64GB"},
		{"NVIDIA A100 80GB PCIe", 0, 0, "A100 80GB"},
		{"NVIDIA GB10", 0, 0, "GB10"},
		{"", 0, 0, ""},
	} {
		f := Facts{Model: tt.model, MemoryMiB: tt.mib}
		if f.NominalGiB() != tt.gib || f.ShortName() != tt.short {
			t.Errorf("%s with %d MiB: %d GiB, %q; want %d GiB, %q", tt.model, tt.mib, f.NominalGiB(), f.ShortName(), tt.gib, tt.short)
		}
		if fromTraits := Read(f.Traits(), "", ""); !fromTraits.Matches(tt.short) || fromTraits.NominalGiB() != tt.gib {
			t.Errorf("%v read as %+v, which does not match %q with %d GiB", f.Traits(), fromTraits, tt.short, tt.gib)
		}
	}
}

func TestMatchesWholeWords(t *testing.T) {
	f := Facts{Model: "NVIDIA A100-SXM4-80GB", MemoryMiB: 81920}
	for text, want := range map[string]bool{
		"a100": true, "A100 sxm4": true, "a100-80gb": true, "": true,
		"a10": false, "100": false, "a100 40gb": false, "a100 pcie": false,
	} {
		if f.Matches(text) != want {
			t.Errorf("Matches(%q) = %v", text, !want)
		}
	}
	if instance := (Facts{Model: f.Model + " MIG 1g.20gb", MemoryMiB: 19968}); instance.Matches("a100 80gb") {
		t.Error("an instance matches the memory of its card")
	}
	// The size in this name is the CPU's memory.
	if f := (Facts{Model: "NVIDIA GH200 480GB", MemoryMiB: 97871}); !f.Matches(f.Model) || !f.Matches("gh200 96gb") {
		t.Errorf("%s does not match its name or its memory", f.Model)
	}
}

func TestRoundTrip(t *testing.T) {
	for _, f := range []Facts{
		{},
		{Model: "NVIDIA H100 80GB HBM3", MemoryMiB: 81559, Index: "7", Link: 1},
		{Model: "NVIDIA A100-SXM4-80GB MIG 1g.20gb", MemoryMiB: 19968, Index: "0:2", Part: MIG},
		{Model: "AMD Instinct MI300X", MemoryMiB: 24576, Index: "3", Link: 12, Part: Partition},
		{Unusable: `bound to "vfio-pci"`},
	} {
		identifier, metadata := f.Record()
		if got := Read(append(f.Traits(), "CUSTOM_GPU_80GB"), identifier, metadata); got != f {
			t.Errorf("wrote %+v, read %+v", f, got)
		}
	}
}

func TestStoredForm(t *testing.T) {
	f := Facts{Model: "Tesla T4", MemoryMiB: 15360, Index: "0", Link: 2}
	if want := []string{"CUSTOM_GPU_LINK_2", "CUSTOM_GPU_MEMORY_16GB", "CUSTOM_GPU_MODEL_TESLA_T4"}; !slices.Equal(f.Traits(), want) {
		t.Errorf("traits %v, want %v", f.Traits(), want)
	}
	if identifier, metadata := f.Record(); identifier != "Tesla T4" || metadata != `{"memory_mib":15360,"index":"0"}` {
		t.Errorf("record %q, %s", identifier, metadata)
	}
	if long := (Facts{Model: strings.Repeat("x", 999)}).Traits()[0]; len(long) > 255 {
		t.Errorf("a trait of %d bytes", len(long))
	}
	for _, trait := range []string{"CUSTOM_GPU_80GB", "CUSTOM_GPU_MEMORY_BIG", "CUSTOM_GPU_LINK_A", "CUSTOM_GPU_MODEL_"} {
		if IsTrait(trait) {
			t.Errorf("%s counts as a fact", trait)
		}
	}
}

func TestOtherNegationsAreRejected(t *testing.T) {
	for pattern, want := range map[string]bool{
		"-h100": false, "^h100": false, "~h100": false, "\uff01h100": false, "- h100": false, "a100 -pcie": false, "t4|^h100": false, "!-h100": false,
		"(-h100)": false, `"^h100"`: false, "<>h100": false, ">=a100": false,
		"!h100": true, "a100-80gb": true, "A100 - 80GB": true,
	} {
		if err := CheckPattern(pattern); (err == nil) != want {
			t.Errorf("%q: got %v, want accepted=%t", pattern, err, want)
		}
	}
}

func TestUselessNames(t *testing.T) {
	traits := Facts{Model: "NVIDIA GeForce GT 1030", MemoryMiB: 2048}.Traits()
	got, alternatives := UselessNames("h100,t4|a100,1030|rtx4090,!1030,!gt 2gb,!gt1030, !1030 t4,!80gb", traits)
	if want := []string{"gt1030", "1030 t4", "80gb"}; !slices.Equal(got, want) {
		t.Errorf("got the exclusions %q, want %q", got, want)
	}
	if want := []string{"rtx4090"}; !slices.Equal(alternatives, want) {
		t.Errorf("got the alternatives %q, want %q", alternatives, want)
	}
}
