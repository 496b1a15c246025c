package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// The node's unit waits only while a time service may still correct the clock after a boot.
func TestUnitWaitsForTime(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the unit is for Linux")
	}
	unit, err := units.ReadFile("units/treenode.service")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^ExecStartPre=-/usr/bin/timeout \d+ /bin/sh -c '(.*)'$`).FindStringSubmatch(strings.ReplaceAll(string(unit), "\\\n", " "))
	if found == nil {
		t.Fatal("the unit has no wait with a time limit, whose failure is ignored")
	}
	script := strings.NewReplacer("$$", "$", "/proc/uptime", "uptime").Replace(found[1])
	for _, c := range []struct {
		name, uptime, timedatectl, want string
	}{
		{"synchronized after two seconds", "12.34", `[ "$3" = NTP ] || [ $waited = 2 ] && echo yes || echo no`, "2"},
		{"no time service", "12.34", "echo no", "0"},
		{"timedatectl fails", "12.34", "return 1", "0"},
		{"restart long after the boot", "1234.56", `[ "$3" = NTP ] && echo yes || echo no`, "0"},
	} {
		fakes := "waited=0; sleep() { waited=$((waited+1)); [ $waited -lt 9 ] || exit 1; }; timedatectl() { " + c.timedatectl + "; }; "
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", fakes+script+"; printf $waited") //nolint:gosec // the embedded unit
		cmd.Dir = t.TempDir()
		if err := os.WriteFile(filepath.Join(cmd.Dir, "uptime"), []byte(c.uptime+" 99.99\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := cmd.CombinedOutput(); err != nil || string(got) != c.want {
			t.Errorf("%s: waited %q seconds, error %v; want %s", c.name, got, err, c.want)
		}
	}
}

func TestAgentUnitWaitsOnlyForMissingDeviceFiles(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("the unit is for Linux")
	}
	unit, err := units.ReadFile("units/treenode-agent.service")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^ExecStartPre=-\+/usr/bin/timeout \d+ /bin/sh -c '(.*)'$`).FindStringSubmatch(strings.ReplaceAll(string(unit), "\\\n", " "))
	if found == nil {
		t.Fatal("the unit has no privileged step with a time limit, whose failure is ignored")
	}
	script := "umask 077; " + strings.NewReplacer("$$", "$", "/proc/driver/nvidia/", "", "/dev/nvidia", "nvidia", "nvidia-smi -L >/dev/null", "umask").Replace(found[1])
	const called = "0022\n" // the umask, which must not be the unit's
	for files, want := range map[string]string{
		"gpus/a gpus/b nvidia0 nvidia1 nvidiactl nvidia-caps": "",
		"gpus/a gpus/b nvidia0 nvidiactl nvidia-caps":         called,
		"gpus/a nvidiactl nvidia-caps":                        called,
		"gpus/a nvidia0 nvidiactl":                            called,
		"":                                                    called,
	} {
		cmd := exec.CommandContext(t.Context(), "/bin/sh", "-c", script) //nolint:gosec // the embedded unit
		cmd.Dir = t.TempDir()
		for name := range strings.FieldsSeq(files) {
			if err := os.MkdirAll(filepath.Join(cmd.Dir, name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := cmd.CombinedOutput(); err != nil || string(got) != want {
			t.Errorf("with %q: got %q, %v; want %q", files, got, err, want)
		}
	}
}
