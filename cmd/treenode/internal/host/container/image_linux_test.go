package container

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// imageScript has the image "local" on the daemon that DOCKER_HOST names, and can pull "remote" and "podmans".
const imageScript = `#!/bin/sh
case "$DOCKER_HOST $DOCKER_CONTEXT $*" in
"mine  image inspect local") echo '[{"Id": "a", "Created": "2020-01-01T00:00:00Z", "RootFS": {"Layers": ["x"]}}]' ;;
"mine  pull remote:latest") echo pulling; exit 1 ;;
"mine  pull podmans:latest") echo Trying to pull >&2; echo Copying blob >&2; exit 1 ;;
*) echo warning >&2; echo no such image >&2; exit 1 ;;
esac
`

func TestImageIsCheckedOnTheJobsDaemon(t *testing.T) {
	dir := t.TempDir()
	program := filepath.Join(dir, "docker")
	noError(t, os.WriteFile(program, []byte(imageScript), 0o700))
	t.Setenv("DOCKER_CONTEXT", "the waiter's")
	known := Versions{}
	for _, test := range []struct {
		args          string
		hasVersion    bool
		warning, fail string
	}{
		{args: "-v ./docker:/a -v ./x:/b -v ./y:/c local", hasVersion: true, warning: "it lacks D/x, the source of a volume; it lacks D/y, the source of a volume"},
		{args: "--pull=always local"},
		{args: "remote"},
		{args: "podmans"},
		{args: "--pull=never remote", fail: "no such image"},
		{args: "unknown", fail: "no such image"},
	} {
		c, err := Parse(append([]string{program, "run"}, strings.Fields(test.args)...))
		noError(t, err)
		image := known.Image(t.Context(), c, []string{"DOCKER_HOST=mine"})
		if got := !image.Submitted.Created.IsZero(); got != test.hasVersion {
			t.Errorf("%s: got the version %v, want one: %t", test.args, image.Submitted, test.hasVersion)
		}
		found, err := image.Check(t.Context(), program, dir)
		if want := (Findings{Warning: strings.ReplaceAll(test.warning, "D", dir)}); found != want {
			t.Errorf("%s: got %+v, want %+v", test.args, found, want)
		}
		if (err != nil) != (test.fail != "") || (err != nil && err.Error() != test.fail) {
			t.Errorf("%s: got the error %v, want %q", test.args, err, test.fail)
		}
	}
}
