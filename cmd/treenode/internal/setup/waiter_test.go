package setup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestInstallWaiter(t *testing.T) {
	const packaged = "ExecStart=" + packageProgram + " waiter\n"
	for _, test := range []struct {
		name, program string
		// earlier is the program of an earlier installation without a package.
		earlier                      string
		hasPackage, packageHasUnit   bool
		wantOwnUnit, wantToBeEnabled bool
	}{
		{name: "plain program", program: localProgram, wantOwnUnit: true, wantToBeEnabled: true},
		{name: "repeated", program: localProgram, earlier: localProgram, wantOwnUnit: true, wantToBeEnabled: true},
		{name: "package", program: packageProgram, hasPackage: true, packageHasUnit: true, wantToBeEnabled: true},
		{name: "switch to the package", program: packageProgram, earlier: localProgram, hasPackage: true, packageHasUnit: true, wantToBeEnabled: true},
		{name: "switch from the package", program: localProgram, hasPackage: true, packageHasUnit: true, wantOwnUnit: true, wantToBeEnabled: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			in := fakeSystem(t, "case $1 in is-*) exit 1;; esac")
			install := func(program string) *undoLog {
				d := &deployment{Installation: in, changes: new(undoLog), program: program}
				if err := d.installWaiter(t.Context(), true); err != nil {
					t.Fatal(err)
				}
				return d.changes
			}
			state := func() string {
				target, _ := os.Readlink(waiterLink())
				unit, _ := os.ReadFile(waiterService.ownUnit())
				return target + "\n" + string(unit)
			}
			if test.earlier != "" {
				install(test.earlier)
			}
			if test.hasPackage {
				writeText(t, agentService.packageUnit(), "")
			}
			if test.packageHasUnit {
				writeText(t, waiterService.packageUnit(), packaged)
			}
			before := state()

			changes := install(test.program)
			if got := exists(waiterService.ownUnit()); got != test.wantOwnUnit {
				t.Errorf("got a unit of its own: %v, want %v", got, test.wantOwnUnit)
			}
			unit, err := os.ReadFile(waiterLink())
			if got := strings.Contains(string(unit), "ExecStart="+test.program+" waiter\n"); got != test.wantToBeEnabled {
				t.Errorf("got the enabled unit %q, %v; want one that runs %s: %v", unit, err, test.program, test.wantToBeEnabled)
			}

			cause := errors.New("the agent did not start")
			if err := changes.undoOnError(cause); err.Error() != cause.Error() || state() != before {
				t.Errorf("after undoing: got %v and %q, want %q", err, state(), before)
			}
		})
	}
}

func TestMaskedWaiterStaysMasked(t *testing.T) {
	d := &deployment{Installation: fakeSystem(t, "exit 1"), changes: new(undoLog), program: localProgram}
	unit := waiterService.ownUnit()
	if err := errors.Join(os.Mkdir(filepath.Dir(unit), 0o700), os.Symlink(os.DevNull, unit), d.installWaiter(t.Context(), false)); err != nil {
		t.Fatal(err)
	}
	if !waiterService.masked() || exists(waiterLink()) {
		t.Error("the waiter was unmasked or enabled")
	}
}

func TestWarningWithoutPolkit(t *testing.T) {
	original := polkitFile
	t.Cleanup(func() { polkitFile = original })
	polkitFile = filepath.Join(t.TempDir(), "polkit")
	var reported []string
	in := &Installation{Report: func(format string, args ...any) { reported = append(reported, fmt.Sprintf(format, args...)) }}
	in.warnWithoutPolkit()
	writeText(t, polkitFile, "")
	in.warnWithoutPolkit()
	if len(reported) != 1 || !strings.Contains(reported[0], "sudo loginctl enable-linger") {
		t.Errorf("got %q, want one warning with the remedy", reported)
	}
}
