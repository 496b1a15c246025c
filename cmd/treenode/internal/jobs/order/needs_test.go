package order

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

func writeFile(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), mode), os.Chmod(path, mode)); err != nil {
		t.Fatal(err)
	}
}

// programDir returns a working directory with programs and scripts, and an environment whose PATH has its "early" and "bin".
func programDir(t *testing.T) (dir string, env []string) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range map[string]string{
		"bin/python": "", "bin/env": "", "bin/folder/file": "", "ready": "",
		"direct":   "#! DIR/bin/python -u\n",
		"by-env":   "#!DIR/bin/env python\n",
		"split":    "#!DIR/bin/env -S python -u\n",
		"setting":  "#!DIR/bin/env -S PATH=/opt python\n",
		"option":   "#!DIR/bin/env -i python\n",
		"orphan":   "#!/missing/python\n",
		"inactive": "#!DIR/bin/env julia\n",
		"windows":  "#!DIR/bin/python\r\n",
	} {
		writeFile(t, dir+"/"+name, strings.ReplaceAll(text, "DIR", dir), 0o700)
	}
	writeFile(t, dir+"/plain", "", 0o600)
	return dir, []string{"PATH=/overridden", "PATH=" + dir + "/early:" + dir + "/bin"}
}

func TestNeedsAndRemedy(t *testing.T) {
	dir, env := programDir(t)
	// The paths are relative to dir, and "?" stands for a program that was not found.
	for _, c := range []struct{ command, paths, remedy string }{
		{"python", "bin/python", ""},
		{dir + "/ready", "ready", ""},
		{"./ready", "ready", ""},
		{"bin/../ready", "bin/../ready", ""},
		{"./direct", "direct bin/python", ""},
		{"./by-env", "by-env bin/env bin/python", ""},
		{"./split", "split bin/env bin/python", ""},
		{"./setting", "setting bin/env", ""},
		{"./option", "option bin/env", ""},
		{"./orphan", "orphan ?", "The first line of ./orphan names that program"},
		{"./inactive", "inactive bin/env ?", "activate the environment"},
		{"./windows", "windows ?", `sed -i 's/\r$//' ./windows`},
		{"./plain", "?", "Make it executable: chmod +x ./plain"},
		{"ready", "?", "write ./ready"},
		{"plain", "?", `Run "chmod +x plain", and write ./plain`},
		{"python train.py", "?", "without the quotes"},
		{"SEED=1", "?", "Set variables before"},
		{"runs/seed=1", "?", "Check its spelling"},
		{"pyhton", "?", "Check its spelling"},
		{"folder", "?", "Check its spelling"},
	} {
		n := NeedsOf(c.command, dir, env)
		var paths []string
		for _, p := range n.Programs {
			path, found := strings.CutPrefix(string(p.Path), dir+"/")
			if !found {
				path += "?"
			}
			paths = append(paths, path)
		}
		if got := strings.Join(paths, " "); got != c.paths {
			t.Errorf("%s: got the programs %q, want %q", c.command, got, c.paths)
		}
		if got := n.Remedy(); !strings.Contains(got, c.remedy) || (got == "") != (c.remedy == "") {
			t.Errorf("%s: got the remedy %q, want %q", c.command, got, c.remedy)
		}
		if got := n.Lacking(); (got == "") != (c.remedy == "") {
			t.Errorf("%s: got the lack %q, want one exactly if there is a remedy", c.command, got)
		}
	}
}

func TestNeedsOnAnotherMachine(t *testing.T) {
	// The other machine differs in one file, which it lacks if the mode is 0.
	for _, c := range []struct {
		name, command, file string
		mode                os.FileMode
		want                string
	}{
		{"program missing", "python", "bin/python", 0, "it has no DIR/bin/python"},
		{"program not executable", "python", "bin/python", 0o600, `its "python" is not executable`},
		{"program elsewhere", "python", "early/python", 0o700, `its "python" is DIR/early/python, not DIR/bin/python`},
		{"earlier file not executable", "python", "early/python", 0o600, ""},
		{"interpreter missing", "./direct", "bin/python", 0, "it has no DIR/bin/python"},
		{"interpreter elsewhere", "./by-env", "early/python", 0o700, `its "python" is DIR/early/python, not DIR/bin/python`},
		{"program only there", "julia", "early/julia", 0o700, ""},
		{"interpreter only there", "./inactive", "bin/julia", 0o700, ""},
		{"program nowhere", "julia", "ready", 0, `it has no program "julia"`},
	} {
		dir, env := programDir(t)
		n := NeedsOf(c.command, dir, env)
		if c.mode != 0 {
			writeFile(t, dir+"/"+c.file, "", c.mode)
		} else if err := os.Remove(dir + "/" + c.file); err != nil {
			t.Fatal(err)
		}
		if got := strings.ReplaceAll(n.Lacking(), dir, "DIR"); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestScriptNeedsTheActiveEnvironment(t *testing.T) {
	dir, env := programDir(t)
	for _, name := range []string{"bin/bash", "venv/bin/python", "conda/bin/Rscript"} {
		writeFile(t, dir+"/"+name, "\x7fELF\x00", 0o700)
	}
	venv, conda := "VIRTUAL_ENV="+dir+"/venv", "CONDA_PREFIX="+dir+"/conda"
	for _, c := range []struct {
		command, want string
		settings      []string
	}{
		{"bash", "venv/bin/python", []string{venv}},
		{"env A=1 python", "venv/bin/python", []string{venv}},
		{"env A=1 ./by-env", "venv/bin/python", []string{venv}},
		{"env A=1 bin/bash", "venv/bin/python", []string{venv}},
		{"env A=1 conda/bin/Rscript", "bin/env", []string{venv}},
		{"./by-env", "venv/bin/python", []string{venv}},
		{"bash", "conda/bin/Rscript", []string{conda, "CONDA_DEFAULT_ENV=r"}},
		{"bash", "bin/bash", []string{conda, "CONDA_DEFAULT_ENV=base"}},
		{"bash", "bin/bash", []string{"VIRTUAL_ENV=" + dir + "/removed"}},
		{"python", "bin/python", []string{venv}},
	} {
		args, env := strings.Fields(c.command), append(c.settings, env...)
		n := NeedsOf(args[0], dir, env)
		n.AddWrapped(args, env)
		if got := string(n.Programs[len(n.Programs)-1].Path); got != dir+"/"+c.want {
			t.Errorf("%s with %q: got the last program %s, want %s", c.command, c.settings, got, c.want)
		}
	}
}

func TestEveryProgramCountsUnlessItIsCopied(t *testing.T) {
	dir, env := programDir(t)
	for command, want := range map[string]int{"./by-env": 0, "./plain": process.CodeNotRunnable, "./inactive": process.CodeNotFound} {
		n := NeedsOf(command, dir, env)
		for _, n.Due = range []bool{false, true} {
			if got := n.FoundAtOrigin().Lacking(); (got != "") != (n.Due && want != 0) {
				t.Errorf("%s, due=%t: got the lack %q at the origin, want one only for a missing program that is due", command, n.Due, got)
			}
		}
		if got := n.ExitCode(); got != want {
			t.Errorf("%s: got the exit code %d, want %d", command, got, want)
		}
		n.Programs = slices.Insert(n.Programs, 0, Program{Name: []byte("./missing"), Copied: true})
		if got := n.Lacking(); (got != "") != (want != 0) {
			t.Errorf("%s after a copied program: got the lack %q, want one: %t", command, got, want != 0)
		}
	}
}
