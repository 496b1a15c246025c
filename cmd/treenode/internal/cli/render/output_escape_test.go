package render

import (
	"bytes"
	"io"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

func TestDocumentsEscapeControls(t *testing.T) {
	const controls = "\x1b\x7f\u009b\u202e\u2066"
	for format, write := range map[string]func(io.Writer, any) error{"JSON": JSON, "YAML": YAML} {
		for _, control := range controls {
			name := `grüß\` + string(control) + "7m"
			var out bytes.Buffer
			if err := write(&out, map[string]string{name: name}); err != nil {
				t.Fatal(err)
			}
			if strings.ContainsAny(out.String(), controls) || !strings.Contains(out.String(), "grüß") {
				t.Errorf("%s: got %q, want only %U escaped", format, out.String(), control)
			}
			var read map[string]string
			if err := yaml.Unmarshal(out.Bytes(), &read); err != nil || read[name] != name {
				t.Errorf("%s: read back %q, %v; want %q", format, read, err, name)
			}
		}
	}
}
