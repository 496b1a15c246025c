package jobscript

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/testing/slowtest"
)

func TestLocate(t *testing.T) {
	for command, want := range map[string]string{
		"bash job a":                    "job",
		"sh -e -o nounset -- job.sh -x": "job.sh",
		"env A=1 nice -n 5 ./job":       "./job",
		"conda run -n e bash job.sh":    "job.sh",
		"job.sh":                        "job.sh",
		"/home/ann/bin/job.sh":          "/home/ann/bin/job.sh",
		"flock -w 5 lock bash job.sh":   "job.sh",
		"flock -nE 0 lock ./job.sh":     "./job.sh",
		"flock -xw5 lock ./job.sh":      "./job.sh",
		"flock ./lock -c ./job.sh":      "",
		"python train.py":               "",
		"/opt/tool/bin/tool":            "",
		"sh -c ./job.sh":                "",
		"bash -s job.sh":                "",
		"env -C other sh job.sh":        "",
		"apptainer exec img sh job.sh":  "",
	} {
		args, got := strings.Fields(command), ""
		if l, ok := Locate(args); ok {
			got = args[l.Script]
		}
		if got != want {
			t.Errorf("%s: got the script %q, want %q", command, got, want)
		}
	}
}

func TestOnlyAShellScriptIsStored(t *testing.T) {
	for text, want := range map[string]bool{
		"echo\n": true, "#!/usr/bin/env -S bash -e\n": true, "#!/usr/bin/env python3\n": false, "\x7fELF\x00": false, "echo $BASH_SOURCE; (": false,
	} {
		if got := (Location{}).CanStore([]byte(text)); got != want {
			t.Errorf("%q: got %t, want %t", text, got, want)
		}
	}
}

// The reference is the same command while the file still has the stored text.
func TestStoredScriptBehavesLikeItsFile(t *testing.T) {
	const posix = `echo "$0 ${0##*/} ${#0} $0x '$0' $#:$1:$2 $LINENO" '$0'; . "$(dirname "$0")/lib"
read -r line; echo "input $line"; f() { echo "$1"; }; f inner
cat <<END; echo "$0"
$0
END
echo ` + "`basename \"$0\"`" + `
false; echo "not stopped"; exit 3
`
	const bash = `echo "$BASH_SOURCE ${BASH_SOURCE[0]%/*} ${BASH_SOURCE[-1]} ${BASH_SOURCE:-$0} ${#BASH_SOURCE[@]}"
[[ ${BASH_SOURCE[0]} == "$0" ]] && echo main; (return 0 2>/dev/null) || echo "not sourced"
g() { echo "${FUNCNAME[1]} ${BASH_SOURCE[1]##*/} ${BASH_LINENO[0]}"; }; g
`
	for _, c := range []struct{ shell, command, text string }{
		{"sh", "sh DIR/job.sh", posix},
		{"sh", "sh -e -- DIR/job.sh", posix},
		{"sh", "DIR/job.sh", "#!/bin/sh -e\n" + posix},
		{"sh", "env A=1 DIR/job.sh", "#!/bin/sh -\n" + posix},
		{"sh", "env DIR/job.sh", posix},
		{"bash", "bash -u DIR/job.sh", bash + posix},
		{"bash", "DIR/job.sh", "#!/usr/bin/env bash\n" + bash + posix},
		{"zsh", "zsh -e DIR/job.sh", posix},
		{"bash", "sh DIR/job.sh", `[ -n "$BASH_VERSION" ] || exec bash "$0" "$@"` + "\n" + bash + posix},
		{"bash", "DIR/job.sh", "#!/bin/bash\n" + `[ -n "$AGAIN" ] || exec env AGAIN="$0" "${BASH_SOURCE[0]}" "$@"` + "\n" + bash + posix},
		{"flock", "DIR/job.sh", "#!/bin/sh\n" + `[ "$LOCKED" = "$0" ] || exec env LOCKED="$0" flock -n "$0" "$0" "$@"` + "\n" + posix},
		{"bash", "DIR/job.sh", "#!/bin/bash\n#SIZE 3\n" + `grep '^#SIZE' "$0"; grep 3 "$0"; grep -- -m "$0"; cp "$0" .; cat job.sh; echo "$0" | grep -m 1 "$0"` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `flock -w 5 "$0" flock -n "$(dirname "$0")/job.sh" echo unlocked; flock lock echo "$0"` + "\n" + posix},
		{"flock", "flock outer sh DIR/job.sh", `flock lock cp "$0" out; cat out; flock "$0" grep -n 3 "$0"; wc -l <"$0"` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `(flock -n 0; flock -n "$(dirname "$0")/job.sh" echo unlocked) <"$0"` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `(flock -n 0 2>/dev/null; flock -n "$(dirname "$0")/job.sh" echo unlocked) <"$0"` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `t=5; (flock -w "$t" 2>&1 "0"; flock -n "$(dirname "$0")/job.sh" echo unlocked) <"$0"` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `fd=0; (flock $fd; flock -n "$(dirname "$0")/job.sh" echo unlocked) <"$0"` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `flock lock sleep 0; wc -l <"$0" # not flock -n 0` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `exec 9<"$0"; flock 9; flock -n "$(dirname "$0")/job.sh" echo unlocked` + "\n" + posix},
		{"flock", "sh DIR/job.sh", `tail -n 1 "$0"; flock -n "$0" flock -n "$(dirname "$0")/job.sh" echo unlocked` + "\n" + posix},
	} {
		t.Run(c.command, func(t *testing.T) {
			slowtest.NeedProgram(t, c.shell)
			t.Chdir(t.TempDir())
			write := func(path, text string) {
				if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
					t.Fatal(err)
				}
			}
			run := func(args []string) string {
				cmd := exec.Command(args[0], args[1:]...)
				cmd.Stdin = strings.NewReader("typed\n")
				output, _ := cmd.CombinedOutput()
				return string(output) + cmd.ProcessState.String()
			}
			args := append(strings.Fields(c.command), "a b", "-c")
			for i := range args {
				args[i] = strings.Replace(args[i], "DIR", "it's here", 1)
			}
			write("it's here/lib", `echo "library"`)
			write("it's here/job.sh", c.text)
			want := run(args)
			write("it's here/job.sh", "echo edited")
			l, ok := Locate(args)
			if !ok || !l.CanStore([]byte(c.text)) || !strings.Contains(want, "library") {
				t.Fatalf("got the output %q and no script to store, want a script that works", want)
			}
			launch, unchanged := l.Launch(args, args[l.Script], []byte(c.text), func(program string) string {
				path, _ := exec.LookPath(program)
				return path
			}).ForChangedFile([]byte(c.text))
			path := filepath.Join(t.TempDir(), "job.sh")
			write(path, string(launch.Text))
			if unchanged != nil {
				write(UnchangedPath(path), string(unchanged))
			}
			if got := run(launch.Args(path)); got != want {
				t.Errorf("got:\n%s\nwant:\n%s", got, want)
			}
		})
	}
}
