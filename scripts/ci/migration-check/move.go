package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

// kills lists, for each interrupted import, the number of transactions after which it is killed. The
// first has imported names and providers, the second some consumers.
var kills = []int64{2, 1}

const exitRefused = 3

// errKilled replaces the response that the import never receives.
var errKilled = errors.New("the import is killed")

// migration runs the commands that an operator would.
type migration struct {
	ctx         context.Context
	binary, dir string
	oracle      string // URL
	node        string // URL of the node in use
}

func (m *migration) run() (failed error) {
	var at []string
	for _, c := range []struct {
		dir  string
		args []string
	}{{"nodes", []string{"--policy-mode", "legacy"}}, {"second", nil}} {
		dir := filepath.Join(m.dir, c.dir)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		node, err := stage.StartCluster(m.ctx, stage.Config{Program: m.binary, Dir: dir, Nodes: 1, Loopback: true, Args: c.args})
		if err != nil {
			return err
		}
		defer func() { failed = errors.Join(failed, node.End(m.ctx)) }()
		at = append(at, node.Endpoint(0))
	}
	m.node = at[0]
	from := []string{"import", "--from", m.oracle, "--from-noauth"}
	for i, n := range kills {
		args := from
		if i > 0 {
			if _, err := m.treenode(exitRefused, from...); err != nil {
				return fmt.Errorf("importing over a partial import: %w", err)
			}
			args = append(slices.Clone(from), "--resume")
		}
		if err := m.killImport(n, args...); err != nil {
			return fmt.Errorf("import %d, which is to be killed: %w", i+1, err)
		}
	}
	steps := []struct {
		what string
		want int
		args []string
	}{
		{"the import resumes", 0, append(slices.Clone(from), "--resume")},
		{"everything was imported", 0, append(slices.Clone(from), "--verify")},
		{"and shown by the node's own Placement API", 0, []string{"import", "--verify", "--from", m.node + "/placement", "--from-noauth"}},
	}
	for _, s := range steps {
		start := time.Now()
		out, err := m.treenode(s.want, s.args...)
		if err != nil {
			return fmt.Errorf("%s: %w", s.what, err)
		}
		lines := strings.Split(strings.TrimSpace(out), "\n")
		fmt.Printf("%s: %s; %.1f s\n", s.what, lines[len(lines)-1], time.Since(start).Seconds())
	}
	if err := m.checkVerifyFindsChanges(from); err != nil {
		return fmt.Errorf("planted differences: %w", err)
	}
	return m.exportAndBack(at[1])
}

// treenode runs the binary against the current node and checks its exit code.
func (m *migration) treenode(want int, args ...string) (stdout string, err error) {
	cmd := exec.CommandContext(m.ctx, m.binary, append(args, "--endpoint", m.node)...) //nolint:gosec // our own binary
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		return "", err
	}
	if code := cmd.ProcessState.ExitCode(); code != want {
		return "", fmt.Errorf("treenode %s: exit code %d, want %d\n%s%s", strings.Join(args, " "), code, want, out.Bytes(), errs.Bytes())
	}
	return out.String(), nil
}

// killImport runs an import and kills it after its n-th transaction commits, before it sees the
// response. Later transactions are blocked.
func (m *migration) killImport(n int64, args ...string) error {
	node, err := url.Parse(m.node)
	if err != nil {
		return err
	}
	ctx, kill := context.WithCancel(m.ctx)
	defer kill()
	var committed atomic.Int64
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(node) },
		ModifyResponse: func(r *http.Response) error {
			r.Header.Del(wire.HeaderLeader) // otherwise the client would bypass the proxy
			if strings.HasSuffix(r.Request.URL.Path, "/txn") && committed.Add(1) == n {
				kill()
				return errKilled
			}
			return nil
		},
	}
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	var writes atomic.Int64
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/txn") && writes.Add(1) > n {
			<-ctx.Done()
			panic(http.ErrAbortHandler)
		}
		proxy.ServeHTTP(w, r)
	}))
	defer front.Close()
	cmd := exec.CommandContext(ctx, m.binary, append(slices.Clone(args), "--endpoint", front.URL)...) //nolint:gosec // our own binary
	out, err := cmd.CombinedOutput()
	switch {
	case m.ctx.Err() != nil:
		return m.ctx.Err()
	case committed.Load() < n:
		return fmt.Errorf("the import exited before it was killed: %s\n%s", cmd.ProcessState, out)
	case err == nil:
		return errors.New("the import succeeded although a response was missing")
	}
	return nil
}

// checkVerifyFindsChanges changes the node and checks that --verify reports exactly those changes.
func (m *migration) checkVerifyFindsChanges(from []string) error {
	for _, args := range [][]string{
		{"provider", "rename", uuidOf(hosts, 3), "renamed"},
		{"trait", "add", uuidOf(numaNodes, 4), "CUSTOM_RACK_7"},
		{"claim", "release", uuidOf(instances, 7)},
	} {
		if _, err := m.treenode(0, args...); err != nil {
			return err
		}
	}
	out, err := m.treenode(1, append(slices.Clone(from), "--verify", "-o", "json")...)
	if err != nil {
		return err
	}
	var result struct {
		Differences []struct{ Kind, ID, Field, Source, Target string }
	}
	if err := json.Unmarshal([]byte(out), &result); err != nil {
		return err
	}
	found := map[string]bool{}
	for _, d := range result.Differences {
		found[d.Kind+" "+d.ID+" "+d.Field] = true
	}
	want := []string{
		"consumer " + uuidOf(instances, 7) + " ",
		"provider " + uuidOf(hosts, 3) + " name",
		"provider " + uuidOf(numaNodes, 4) + " traits",
		"provider " + uuidOf(numaNodes, 7) + " used.PCPU",
		"provider " + uuidOf(numaNodes, 7) + " used.VCPU",
	}
	if have := slices.Sorted(maps.Keys(found)); !slices.Equal(have, want) || len(result.Differences) != len(want) {
		return fmt.Errorf("found %q, want %q", have, want)
	}
	fmt.Printf("three changes were made, and found: %d differences\n", len(want))
	return nil
}

// exportAndBack exports the node to a file and imports that into another node.
func (m *migration) exportAndBack(to string) error {
	file := filepath.Join(m.dir, "export.jsonl")
	if _, err := m.treenode(0, "export", file); err != nil {
		return err
	}
	m.node = to
	if _, err := m.treenode(0, "import", "--file", file); err != nil {
		return err
	}
	out, err := m.treenode(0, "import", "--verify", "--file", file)
	if err == nil {
		fmt.Printf("exported, and imported into another node: %s", out)
	}
	return err
}
