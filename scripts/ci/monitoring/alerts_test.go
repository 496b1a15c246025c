package monitoring

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"
)

// rule is an alert of alerts.yml.
type rule struct {
	Alert       string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	For         string            `yaml:"for"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

func rules(t *testing.T) []rule {
	t.Helper()
	var file struct {
		Groups []struct {
			Name  string `yaml:"name"`
			Rules []rule `yaml:"rules"`
		} `yaml:"groups"`
	}
	d := yaml.NewDecoder(strings.NewReader(load(t, directory+"alerts.yml")))
	d.KnownFields(true)
	if err := d.Decode(&file); err != nil {
		t.Fatal(err)
	}
	var all []rule
	for _, g := range file.Groups {
		all = append(all, g.Rules...)
	}
	if len(all) < 10 {
		t.Fatalf("%d alerts", len(all))
	}
	return all
}

func TestAlerts(t *testing.T) {
	all, names := documentedMetrics(t), map[string]bool{}
	for _, r := range rules(t) {
		if names[r.Alert] || !strings.HasPrefix(r.Alert, "Treenode") {
			t.Errorf("alert %q is there twice, or has no name of ours", r.Alert)
		}
		names[r.Alert] = true
		for _, finding := range queryFindings(all, r.Expr) {
			t.Errorf("alert %s: %s, in the query %s", r.Alert, finding, r.Expr)
		}
		if !strings.Contains(r.Expr, `job=~"treenode.*"`) {
			t.Errorf("%s looks at every job", r.Alert)
		}
		if !slices.Contains([]string{"critical", "warning", "info"}, r.Labels["severity"]) {
			t.Errorf("%s has severity %q", r.Alert, r.Labels["severity"])
		}
		for _, text := range []string{"summary", "description", "action"} {
			if r.Annotations[text] == "" {
				t.Errorf("%s has no %s", r.Alert, text)
			}
		}
	}
}

// unitTests returns the alerts that some unit test expects to fire, and those that one expects to stay
// quiet.
func unitTests(t *testing.T) (fires, quiet map[string]bool) {
	t.Helper()
	fires, quiet = map[string]bool{}, map[string]bool{}
	name := regexp.MustCompile(`alertname="(\w+)"`)
	for _, path := range []string{"alerts_test.yml", "alerts_days_test.yml"} {
		var file struct {
			Tests []struct {
				Name  string `yaml:"name"`
				Tests []struct {
					Samples []struct {
						Labels string `yaml:"labels"`
					} `yaml:"exp_samples"`
				} `yaml:"promql_expr_test"`
			} `yaml:"tests"`
		}
		if err := yaml.Unmarshal([]byte(load(t, directory+path)), &file); err != nil {
			t.Fatal(err)
		}
		for _, test := range file.Tests {
			about, _, _ := strings.Cut(test.Name, " ")
			expected := map[string]bool{}
			for _, part := range test.Tests {
				for _, s := range part.Samples {
					if m := name.FindStringSubmatch(s.Labels); m != nil {
						expected[m[1]], fires[m[1]] = true, true
					}
				}
			}
			if !expected[about] {
				quiet[about] = true
			}
		}
	}
	return fires, quiet
}

// Every alert has a unit test in which it fires and one in which it does not. The alert for missing
// scrapes is quiet in all other tests.
func TestAlertsAreTested(t *testing.T) {
	fires, quiet := unitTests(t)
	for _, r := range rules(t) {
		if !fires[r.Alert] {
			t.Errorf("%s fires in no unit test", r.Alert)
		}
		if !quiet[r.Alert] && r.Alert != "TreenodeAbsent" {
			t.Errorf("%s stays quiet in no unit test", r.Alert)
		}
	}
}
