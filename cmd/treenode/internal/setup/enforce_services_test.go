package setup

import (
	"slices"
	"strings"
	"testing"
)

func TestParseGatedServices(t *testing.T) {
	units := []string{
		"Id=stopped.service DynamicUser=yes UID= DevicePolicy=auto",
		"Id=ollama.service DynamicUser=yes UID=61500 DevicePolicy=auto",
		"Id=notebook.service DynamicUser=no UID=1000 DevicePolicy=auto",
		"Id=static.service DynamicUser=yes UID=998 DevicePolicy=auto",
		"Id=allowed.service DynamicUser=yes UID=61501 DevicePolicy=auto DeviceAllow=/dev/nvidia0",
		"Id=closed.service DynamicUser=yes UID=61502 DevicePolicy=closed",
		"Id=user@1000.service DynamicUser=no UID=1000 DevicePolicy=auto",
		"Id=cron.service DynamicUser=no UID= DevicePolicy=auto",
	}
	text := strings.ReplaceAll(strings.Join(units, "\n\n"), " ", "\n")
	if got, want := parseGatedServices(text, 1000), []string{"notebook.service", "ollama.service", "stopped.service"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
