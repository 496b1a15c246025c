package clustercmd

import (
	"math"
	"strings"
	"testing"
)

// A node that does not respond shows no numbers, and its error does not squeeze the other rows.
func TestTopNodeDown(t *testing.T) {
	why := "peer 10.0.0.3:8779: context deadline exceeded (no answer to the greeting)"
	l := TopSample{ClusterID: "c", Leader: "n1", Nodes: []topNode{{ID: "n1", Role: "leader", Requests: 7}, {ID: "n3", Role: "voter", Error: why}}}
	var out strings.Builder
	if err := l.print(&out); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	if len(lines) < 6 || len(strings.Fields(lines[3])) != 8 || strings.Join(strings.Fields(lines[4]), " ") != "n3 voter - - - - - -" || lines[5] != "n3: "+why {
		t.Errorf("got\n%s\nwant rows of 8 columns, dashes for n3, and below them \"n3: %s\"", out.String(), why)
	}
}

func TestQuantile(t *testing.T) {
	inf := math.Inf(1)
	before := map[float64]float64{.001: 10, .01: 10, inf: 10}
	for _, c := range []struct {
		q    float64
		now  map[float64]float64
		want float64
	}{
		{.5, before, 0},
		{.5, map[float64]float64{.001: 110, .01: 110, inf: 110}, .001},
		{.99, map[float64]float64{.001: 108, .01: 110, inf: 110}, .01},
		{.99, map[float64]float64{.001: 10, .01: 10, inf: 12}, .01}, // above the largest finite bucket
		{.5, nil, 0},
	} {
		if got := quantile(c.q, before, c.now); got != c.want {
			t.Errorf("quantile %v of %v: %v, want %v", c.q, c.now, got, c.want)
		}
	}
}
