package policy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/treenode/treenode/transport/auth"
)

const listProviders = "placement:resource_providers:list"

// writeFiles writes files, keyed by their paths relative to dir. Empty content removes the file.
func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(path); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
		if content == "" {
			continue
		}
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// allowedRoles returns which of the roles a, b, c and d may list providers.
func allowedRoles(p *Policy) string {
	var roles []string
	for _, role := range []string{"a", "b", "c", "d"} {
		if p.Allows(listProviders, auth.Identity{User: "u", Project: "p", Roles: []string{role}}, "") {
			roles = append(roles, role)
		}
	}
	return strings.Join(roles, " ")
}

func ruleForRole(role string) string { return listProviders + ": 'role:" + role + "'\n" }

// File is read first, then the directories in order, and within each the files in name order.
func TestLaterFilesTakePrecedence(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{
		"policy.yaml": "ours: 'role:a'\n" + listProviders + ": 'rule:ours'\n", "policy.d/sub/x.yaml": ruleForRole("d"),
		"policy.d/.hidden": "no rules", "one/z.yaml": ruleForRole("c"), "two/a.yaml": ruleForRole("d"),
	})
	file := filepath.Join(dir, "policy.yaml")
	one, two := filepath.Join(dir, "one"), filepath.Join(dir, "two")
	for _, c := range []struct {
		files Files
		add   map[string]string
		want  string
	}{
		{Files{File: file}, nil, "a"},
		{Files{File: file}, map[string]string{"policy.d/10-ours.yaml": "ours: 'role:b'"}, "b"},
		{Files{File: file}, map[string]string{"policy.d/20.json": `{"ours": "role:c"}`}, "c"},
		{Files{File: file, Dirs: []string{one, two}}, nil, "d"},
		{Files{File: file, Dirs: []string{two, one}}, nil, "c"},
		{Files{Dirs: []string{two}}, nil, "d"},
		{Files{File: file, Dirs: []string{one}}, map[string]string{"policy.d/30.yaml": ruleForRole("b")}, "c"},
	} {
		writeFiles(t, dir, c.add)
		p, err := Load(Secure, c.files)
		if err != nil {
			t.Fatal(err)
		}
		if got := allowedRoles(p); got != c.want {
			t.Errorf("%+v: %s may, want %s", c.files, got, c.want)
		}
	}
}

func TestLoadErrorNamesFile(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"good.yaml": ruleForRole("a"), "d/bad.yaml": "ours: 'role:a and'", "plain/policy.yaml": ruleForRole("a"),
		"plain/policy.d": "not a directory", "large/x": strings.Repeat("#", maxFileBytes+1)})
	at := func(name string) string { return filepath.Join(dir, name) }
	for _, c := range []struct {
		files Files
		part  string
	}{
		{Files{File: at("none.yaml")}, "none.yaml"},
		{Files{File: at("plain/policy.yaml")}, "policy.d"},
		{Files{File: dir}, "is not a regular file"},
		{Files{File: at("good.yaml"), Dirs: []string{at("none")}}, "policy-dir"},
		{Files{Dirs: []string{at("d")}}, "bad.yaml:1: ours: "},
		{Files{Dirs: []string{at("large")}}, "larger"},
	} {
		if _, err := Load(Secure, c.files); err == nil || !strings.Contains(err.Error(), c.part) {
			t.Errorf("%+v: %v, want something with %q", c.files, err, c.part)
		}
	}
}

// A change takes effect once two polls see the same contents. Invalid files change nothing, and their
// error is returned once.
func TestReload(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"policy.yaml": ruleForRole("a")})
	p, err := Load(Secure, Files{File: filepath.Join(dir, "policy.yaml")})
	if err != nil {
		t.Fatal(err)
	}
	for i, step := range []struct {
		files       map[string]string
		first, want string // allowed role after one poll, and after more
		trouble     string
	}{
		{nil, "a", "a", ""},
		{map[string]string{"policy.yaml": ruleForRole("b")}, "a", "b", ""},
		{map[string]string{"policy.d/x": ruleForRole("c")}, "b", "c", ""},
		{map[string]string{"policy.d/x": "ours: 'role:a and'"}, "c", "c", "policy.d/x:1: ours: "},
		{map[string]string{"policy.d/x": ""}, "c", "b", ""},
		{map[string]string{"policy.yaml": ""}, "b", "b", "no such file"},
		{map[string]string{"policy.yaml": ruleForRole("d")}, "b", "d", ""},
	} {
		writeFiles(t, dir, step.files)
		errorCount := 0
		poll := func() {
			if _, err := p.Poll(false); err != nil {
				errorCount++
			}
		}
		poll()
		first := allowedRoles(p)
		for range 3 {
			poll()
		}
		if got := allowedRoles(p); first != step.first || got != step.want {
			t.Errorf("step %d: %s may, then %s; want %s, then %s", i, first, got, step.first, step.want)
		}
		if trouble := p.ReloadFailure(); (trouble == "") != (step.trouble == "") || !strings.Contains(trouble, step.trouble) {
			t.Errorf("step %d: trouble %q, want something with %q", i, trouble, step.trouble)
		}
		if errorCount > 1 || (errorCount == 1) != (step.trouble != "") {
			t.Errorf("step %d: %d errors", i, errorCount)
		}
	}
	writeFiles(t, dir, map[string]string{"policy.yaml": ruleForRole("a")})
	if reloaded, err := p.Poll(true); !reloaded || err != nil || allowedRoles(p) != "a" {
		t.Errorf("looking now: taken %v, error %v, %s may", reloaded, err, allowedRoles(p))
	}
}

// Kubernetes mounts each file as a link. If links were skipped, the wider default rules would apply.
func TestLinkInDirectoryIsRead(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{"..data/rules.yaml": ruleForRole("b")})
	if err := os.Symlink("..data/rules.yaml", filepath.Join(dir, "rules.yaml")); err != nil {
		t.Fatal(err)
	}
	p, err := Load(Open, Files{Dirs: []string{dir}})
	if err != nil {
		t.Fatal(err)
	}
	if got := allowedRoles(p); got != "b" {
		t.Errorf("got the allowed roles %q, want only b", got)
	}
}

// A node that ignored a change of its files would keep rights that an operator has withdrawn.
func TestFileAndDirectoryAreEachReloaded(t *testing.T) {
	dir := t.TempDir()
	for _, files := range []Files{{File: filepath.Join(dir, "rules.yaml")}, {Dirs: []string{dir}}} {
		writeFiles(t, dir, map[string]string{"rules.yaml": ruleForRole("a")})
		p, err := Load(Secure, files)
		if err != nil {
			t.Fatal(err)
		}
		if p.Reloader() == nil {
			t.Fatalf("%+v: got no reloader, want one", files)
		}
		for _, content := range []string{ruleForRole("b"), "ours: 'role:a and'"} {
			writeFiles(t, dir, map[string]string{"rules.yaml": content})
			valid := content == ruleForRole("b")
			for range 2 { // a forced poll repeats its outcome
				if reloaded, err := p.Poll(true); reloaded != valid || (err == nil) != valid || allowedRoles(p) != "b" {
					t.Errorf("%+v with %q: got reloaded = %t, the error %v and the roles %q, want %t and b", files, content, reloaded, err, allowedRoles(p), valid)
				}
			}
		}
	}
}

// A failed write leaves an empty file, which must not bring back the wider default rules.
func TestEmptiedFileKeepsItsRules(t *testing.T) {
	for _, name := range []string{"policy.yaml", "policy.d/x"} {
		dir := t.TempDir()
		writeFiles(t, dir, map[string]string{"policy.yaml": "\n", "policy.d/x": "\n", "policy.d/unused": "\n"})
		p, err := Load(Secure, Files{File: filepath.Join(dir, "policy.yaml")})
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range []struct {
			content, want string
			fails         bool
		}{
			{ruleForRole("a"), "a", false},
			{"", "a", true},
			{"\n", "a", true},
			{"# no rules\n", "", false},
		} {
			path := filepath.Join(dir, name)
			if err := os.WriteFile(path, []byte(step.content), 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := p.Poll(true); (err != nil) != step.fails || strings.Contains(p.ReloadFailure(), path) != step.fails {
				t.Errorf("%s with %q: got the error %v, want one that names the file: %t", name, step.content, err, step.fails)
			}
			if got := allowedRoles(p); got != step.want {
				t.Errorf("%s with %q: got the roles %q, want %q", name, step.content, got, step.want)
			}
		}
	}
}
