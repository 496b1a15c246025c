package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

const clusterSize = 3

// drill runs two successive clusters on the same nodes.
type drill struct {
	binary, dir string
	began       time.Time
	nodes       *stage.Cluster
}

// begin forms the first cluster as the manual describes: with peer certificates, so that new nodes need
// join tokens.
func (d *drill) begin(ctx context.Context) error {
	fleet, err := stage.Open(stage.Config{Program: d.binary, Dir: d.dir, Nodes: clusterSize, Loopback: true})
	if err != nil {
		return err
	}
	d.nodes, err = stage.NewCluster(fleet, clusterSize)
	if err != nil {
		return errors.Join(err, fleet.Close())
	}
	certs := filepath.Join(d.dir, "certs")
	output := d.mustRun(ctx, "cert", "ca", "--dir", certs)
	for i := 0; i < clusterSize && output == nil; i++ {
		name := d.nodes.Name(i)
		own := filepath.Join(certs, name)
		if output = d.mustRun(ctx, "cert", "node", name, "--dir", certs, "--host", "127.0.0.1"); output == nil {
			output = d.nodes.StartWith(i, "", "TREENODE_PEER_CA="+filepath.Join(own, "peer-ca.crt"),
				"TREENODE_PEER_CERT="+filepath.Join(own, "peer.crt"), "TREENODE_PEER_KEY="+filepath.Join(own, "peer.key"))
		}
	}
	if output == nil {
		output = d.nodes.WaitHealthy(ctx, stage.WaitTimeout)
	}
	if output != nil {
		d.showLogs()
		return errors.Join(output, d.nodes.Close())
	}
	return nil
}

// mustRun runs treenode and returns an error unless it succeeds.
func (d *drill) mustRun(ctx context.Context, args ...string) error {
	if out, errs, code := d.command(ctx, args...); code != 0 {
		return fmt.Errorf("treenode %s: exit code %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	return nil
}

func (d *drill) logf(format string, args ...any) {
	fmt.Printf("%5.1f s  %s\n", time.Since(d.began).Seconds(), fmt.Sprintf(format, args...))
}

// lostDir returns where killAll moves a node's data.
func (d *drill) lostDir(i int) string { return filepath.Join(d.dir, "lost-"+d.nodes.Name(i)) }

// killAll kills all nodes and moves their data away.
func (d *drill) killAll() error {
	if err := d.nodes.Kill(d.nodes.Members()...); err != nil {
		return err
	}
	for _, i := range d.nodes.Members() {
		if err := os.Rename(d.nodes.DataDir(i), d.lostDir(i)); err != nil {
			return err
		}
	}
	return nil
}

func (d *drill) showLogs() {
	for i := range clusterSize {
		lines := strings.Split(strings.TrimSpace(d.nodes.LogTail(i)), "\n")
		fmt.Fprintf(os.Stderr, "--- the end of %s's log\n%s\n", d.nodes.Name(i), strings.Join(lines[max(0, len(lines)-20):], "\n"))
	}
}

// command runs treenode and returns its output and exit code.
func (d *drill) command(ctx context.Context, args ...string) (out, errs string, code int) {
	var o, e bytes.Buffer
	cmd := exec.CommandContext(ctx, d.binary, args...) //nolint:gosec // what was built, or named
	cmd.Stdout, cmd.Stderr = &o, &e
	cmd.Env = append(os.Environ(), "TREENODE_ENDPOINTS="+strings.Join(d.nodes.Endpoints(), ","))
	err := cmd.Run()
	if ended := new(exec.ExitError); err != nil && !errors.As(err, &ended) {
		return o.String(), err.Error(), -1
	}
	return o.String(), e.String(), cmd.ProcessState.ExitCode()
}

// commandJSON runs treenode, which must succeed, and decodes its JSON output.
func (d *drill) commandJSON(ctx context.Context, into any, args ...string) error {
	args = append(args, "-o", "json")
	out, errs, code := d.command(ctx, args...)
	if code != 0 {
		return fmt.Errorf("treenode %s: exit code %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	return json.Unmarshal([]byte(out), into)
}

// isConflict reports whether err is a generation conflict.
func isConflict(err error) bool {
	var e *client.Error
	return errors.As(err, &e) && e.Code == wire.CodeConflict
}
