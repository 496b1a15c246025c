package quantity

import (
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	for _, c := range []struct {
		class, text string
		down, up    int64
	}{
		{"VCPU", "8", 8, 8},
		{"VCPU", " 8 ", 8, 8},
		{"VCPU", "8.0", 8, 8},
		{"VCPU", "+8", 8, 8},
		{"VCPU", "010", 10, 10},
		{"VCPU", "1e3", 1000, 1000},
		{"MEMORY_MB", "4Gi", 4096, 4096},
		{"MEMORY_MB", "0.500GiB", 512, 512},
		{"VCPU", "1,000", 1000, 1000},
		{"VCPU", "1_000_000", 1000000, 1000000},
		{"VCPU", "12'345", 12345, 12345},
		{"VCPU", "12 345", 12345, 12345},
		{"VCPU", "-3", -3, -3},
		{"MEMORY_MB", "65536", 65536, 65536},
		{"MEMORY_MB", "64GiB", 65536, 65536},
		{"MEMORY_MB", "64 GiB", 65536, 65536},
		{"MEMORY_MB", "64gib", 65536, 65536},
		{"MEMORY_MB", "64GB", 61035, 61035},
		{"MEMORY_MB", "64gb", 61035, 61035},
		{"MEMORY_MB", "1.5GiB", 1536, 1536},
		{"MEMORY_MB", "0.125GiB", 128, 128},
		{"MEMORY_MB", "1,024 MiB", 1024, 1024},
		{"DISK_GB", "2TB", 1862, 1862},
		{"DISK_GB", "2TiB", 2048, 2048},
		{"CUSTOM_CACHE_KB", "30MiB", 30720, 30720},
		{"NET_BW_EGR_KILOBIT_PER_SEC", "10Gbit/s", 10000000, 10000000},
		{"NET_BW_EGR_KILOBIT_PER_SEC", "25 Gbps", 25000000, 25000000},
		{"NET_PACKET_RATE_KILOPACKET_PER_SEC", "1.5Mpps", 1500, 1500},
	} {
		for round, want := range map[Rounding]int64{Down: c.down, DownToOne: c.up} {
			if got, err := Parse(c.class, c.text, round); err != nil || got != want {
				t.Errorf("%s=%s: %d, %v; want %d", c.class, c.text, got, err, want)
			}
		}
	}
}

func TestParseErrors(t *testing.T) {
	for _, c := range []struct{ class, text, wantErr string }{
		{"VCPU", "", "a number such as 8"},
		{"VCPU", "many", "a number such as 8"},
		{"VCPU", "0.5", "the minimum is 1"},
		{"VCPU", "2.5", "2 or 3"},
		{"VCPU", "4GiB", "no unit; write a plain count"},
		{"VCPU", "1.000", "1000 or 1.0"},
		{"VCPU", "1,00", "a comma can only separate thousands"},
		{"VCPU", "0,500", "write 0.500"},
		{"VCPU", "500m", "equals 0.5"},
		{"VCPU", "4000m", "write 4"},
		{"VCPU", "4k", "write 4000"},
		{"VCPU", "4 cores", "write 4"},
		{"VCPU", "nan", "a number such as 8"},
		{"VCPU", "1,000_000", "a number such as 8"},
		{"MEMORY_MB", "64G", "64GiB (powers of 1024) or 64GB (powers of 1000)"},
		{"MEMORY_MB", "64Gb", "write 64GB"},
		{"MEMORY_MB", "0.5", "whole MiB; write 0 or 1, or an amount with its unit"},
		{"MEMORY_MB", "1.500GiB", "1500GiB or 1.5"},
		{"MEMORY_MB", "10Gbit/s", "not a unit of this class"},
		{"DISK_GB", "12MiB", "less than 1 GiB"},
		{"DISK_GB", "99999999999999999999", "too large"},
		{"DISK_GB", strings.Repeat("9", 1000), "not an amount"},
	} {
		if got, err := Parse(c.class, c.text, Down); err == nil || !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s=%s: %d, %v; want %q", c.class, c.text, got, err, c.wantErr)
		}
	}
}

// For any input, the two rounding modes differ by at most 1.
func FuzzParse(f *testing.F) {
	f.Add("MEMORY_MB", "1,024.5 GiB")
	f.Add("VCPU", "1.000")
	f.Fuzz(func(t *testing.T, class, text string) {
		down, errDown := Parse(class, text, Down)
		up, errUp := Parse(class, text, DownToOne)
		if errDown == nil && errUp == nil && (up < down || up > down+1) {
			t.Errorf("%q of %q: %d and %d", text, class, down, up)
		}
	})
}

// A claim for less than one unit is a claim for one.
func TestDownToOneRoundsUpToOne(t *testing.T) {
	if got, err := Parse("DISK_GB", "500MiB", DownToOne); err != nil || got != 1 {
		t.Errorf("Parse(500MiB of DISK_GB) = %d, %v; want 1", got, err)
	}
}

func TestSplit(t *testing.T) {
	for list, want := range map[string]string{
		"VCPU=8":                             "VCPU=8",
		"VCPU=1,000,MEMORY_MB=4GiB":          "VCPU=1,000|MEMORY_MB=4GiB",
		"MEMORY_MB=1,024 MiB,reserved=1,024": "MEMORY_MB=1,024 MiB|reserved=1,024",
		"VCPU=8,100=3":                       "VCPU=8|100=3",
		"VCPU=8,,MEMORY_MB=1":                "VCPU=8||MEMORY_MB=1",
		"A=@10.1.0.2,CUSTOM_PRIVATE,!B,C=1":  "A=@10.1.0.2|CUSTOM_PRIVATE|!B|C=1",
		"A=@1,2,fd00::1,aa-bb-cc-dd-ee-ff,B": "A=@1,2,fd00::1,aa-bb-cc-dd-ee-ff|B",
		"VCPU=,000":                          "VCPU=|000",
	} {
		if got := strings.Join(Split(list), "|"); got != want {
			t.Errorf("%s: %s, want %s", list, got, want)
		}
	}
}
