package nvsmitest

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Card describes a card of the fake.
type Card struct {
	Address, Model, UUID string
	// MemoryMiB is reported as N/A if it is negative.
	MemoryMiB int
	// UsedMiB is 5 if it is zero.
	UsedMiB int
	// Processes holds XML from Process.
	Processes string
	// Instances holds the UUIDs of MIG instances with the profile 1g.10gb. Instance i
	// has the GPU instance ID i+7.
	Instances []string
	// Link is equal and not empty for cards that NVLink connects.
	Link string
}

// Process returns the XML of a process. Instance is the index of its MIG instance, or -1.
func Process(pid int, kind, name string, instance int) string {
	gi, ci := "N/A", "N/A"
	if instance >= 0 {
		gi, ci = fmt.Sprint(instance+7), "0"
	}
	return fmt.Sprintf("<process_info><gpu_instance_id>%s</gpu_instance_id><compute_instance_id>%s</compute_instance_id>"+
		"<pid>%d</pid><type>%s</type>\n<process_name>%s</process_name>\n<used_memory>300 MiB</used_memory></process_info>\n", gi, ci, pid, kind, name)
}

// Fake is a program named nvidia-smi that prints prepared output.
type Fake struct {
	// Dir holds the program, and Program is its path.
	Dir, Program string

	t testing.TB
}

// New creates a fake that reports the given cards.
func New(t testing.TB, cards ...Card) *Fake {
	t.Helper()
	f := &Fake{Dir: t.TempDir(), t: t}
	f.Program = filepath.Join(f.Dir, "nvidia-smi")
	f.write("nvidia-smi", "#!/bin/sh\nexec cat \"$0.$1$4\"\n")
	f.Set(cards...)
	return f
}

// Set replaces the cards.
func (f *Fake) Set(cards ...Card) {
	f.t.Helper()
	var xml, list, topo strings.Builder
	head := fmt.Sprintf("<nvidia_smi_log><driver_version>560.1</driver_version><attached_gpus>%d</attached_gpus>\n", len(cards))
	const tail = "</nvidia_smi_log>\n"
	for i, c := range cards {
		mode, instances := "Disabled", ""
		memory := "N/A"
		if c.MemoryMiB >= 0 {
			memory = fmt.Sprintf("%d MiB", c.MemoryMiB)
		}
		fmt.Fprintf(&list, "GPU %d: %s (UUID: %s)\n", i, c.Model, c.UUID)
		for j, id := range c.Instances {
			mode = "Enabled"
			fmt.Fprintf(&list, "  MIG 1g.10gb     Device %2d: (UUID: %s)\n", j, id)
			instances += fmt.Sprintf("<mig_device><index>%d</index><gpu_instance_id>%d</gpu_instance_id><compute_instance_id>0</compute_instance_id>"+
				"<fb_memory_usage><total>9728 MiB</total></fb_memory_usage></mig_device>\n", j, j+7)
		}
		card := fmt.Sprintf("<gpu id=\"0000%s\"><product_name>%s</product_name><uuid>%s</uuid><mig_mode><current_mig>%s</current_mig></mig_mode>\n"+
			"<mig_devices>%s</mig_devices><fb_memory_usage><total>%s</total><used>%d MiB</used></fb_memory_usage>\n<processes>%s</processes></gpu>\n",
			strings.ToUpper(c.Address), c.Model, c.UUID, mode, instances, memory, cmp.Or(c.UsedMiB, 5), c.Processes)
		xml.WriteString(card)
		f.write(fmt.Sprint("nvidia-smi.-q", i), head+card+tail) // for -i
		fmt.Fprintf(&topo, "GPU%d", i)
		for j, other := range cards {
			switch {
			case i == j:
				topo.WriteString("\t X ")
			case c.Link != "" && c.Link == other.Link:
				topo.WriteString("\tNV4")
			default:
				topo.WriteString("\tSYS")
			}
		}
		topo.WriteString("\t0-3\n")
	}
	f.write("nvidia-smi.-q", head+xml.String()+tail)
	f.write("nvidia-smi.-L", list.String())
	f.write("nvidia-smi.topo", topo.String())
}

// Fail makes every call print only message.
func (f *Fake) Fail(message string) {
	f.t.Helper()
	for _, argument := range []string{"-q", "-L", "topo"} {
		f.write("nvidia-smi."+argument, message+"\n")
	}
}

func (f *Fake) write(name, content string) {
	f.t.Helper()
	path := filepath.Join(f.Dir, name)
	err := os.WriteFile(path+".new", []byte(content), 0o700) //nolint:gosec // one of them is a program
	if err == nil {
		err = os.Rename(path+".new", path) // a running call sees the old or the new output
	}
	if err != nil {
		f.t.Fatal(err)
	}
}
