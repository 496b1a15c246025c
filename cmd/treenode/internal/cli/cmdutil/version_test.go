package cmdutil

import (
	"runtime/debug"
	"testing"
)

func TestVersionOf(t *testing.T) {
	checkout := &debug.BuildInfo{Main: debug.Module{Version: "v0.0.0-20261218000000-0123456789ab"}, Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: "0123456789ab"}}}
	for _, c := range []struct {
		released string
		info     *debug.BuildInfo
		want     string
	}{
		{"1.2.3", checkout, "1.2.3"},
		{"", checkout, defaultVersion},
		{"", &debug.BuildInfo{Main: debug.Module{Version: "(devel)"}}, defaultVersion},
		{"", &debug.BuildInfo{}, defaultVersion},
		{"", &debug.BuildInfo{Main: debug.Module{Version: "v0.0.0-20261218000000-0123456789ab"}}, defaultVersion}, // go install …@main
		{"", &debug.BuildInfo{Main: debug.Module{Version: "v1.4.0"}}, "1.4.0"},
		{"", &debug.BuildInfo{Main: debug.Module{Version: "v1.4.0-rc.1"}}, "1.4.0-rc.1"},
		{"", &debug.BuildInfo{Main: debug.Module{Version: "v1.4.0"}, Settings: checkout.Settings}, "1.4.0"},
		{"", &debug.BuildInfo{Main: debug.Module{Version: "v1.4.0+dirty"}, Settings: checkout.Settings}, defaultVersion},
		{"", &debug.BuildInfo{Main: debug.Module{Version: "v1.4.1-0.20261218000000-0123456789ab"}}, defaultVersion}, // after a tag
	} {
		if got := versionOf(c.released, c.info); got != c.want {
			t.Errorf("%+v: %s, want %s", c, got, c.want)
		}
	}
}
