package lint

import (
	"regexp"
	"strings"
	"testing"
)

// The two Dockerfiles describe the same image, and differ only in where the binary comes from.
func TestDockerfilesAgree(t *testing.T) {
	lastStage := func(name string) string {
		_, stage, _ := strings.Cut(readText(t, name), "\nFROM scratch\n")
		return regexp.MustCompile(`(?m)^(#.*)?\n`).ReplaceAllString(stage, "")
	}
	got := lastStage("Dockerfile.source")
	want := strings.ReplaceAll(lastStage("Dockerfile"), " dist/image/", " --from=build /image/")
	if got != want || want == "" {
		t.Errorf("Dockerfile.source ends with\n%s\nwant\n%s", got, want)
	}
}
