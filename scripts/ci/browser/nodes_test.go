package browser

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// built is the treenode binary that all tests share, built on first use.
var built struct {
	once sync.Once
	dir  string
	err  error
}

func TestMain(m *testing.M) {
	// This module does not depend on the product, so it cannot import package testenv.
	for _, setting := range os.Environ() {
		if name, _, _ := strings.Cut(setting, "="); strings.HasPrefix(name, "TREENODE_") || strings.HasPrefix(name, "OS_") {
			os.Unsetenv(name)
		}
	}
	code := m.Run()
	if err := os.RemoveAll(built.dir); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// program builds treenode.
func program(t *testing.T) string {
	t.Helper()
	built.once.Do(func() {
		if built.dir, built.err = os.MkdirTemp("", "treenode-page-"); built.err != nil {
			return
		}
		build := exec.Command("go", "build", "-o", built.dir, "./cmd/treenode")
		build.Dir = filepath.Join("..", "..", "..")
		if out, err := build.CombinedOutput(); err != nil {
			built.err = fmt.Errorf("go build: %w\n%s", err, out)
		}
	})
	if built.err != nil {
		t.Fatal(built.err)
	}
	return filepath.Join(built.dir, "treenode")
}

// start runs a program until the test ends, and returns what it prints and its process.
func start(t *testing.T, binary string, args ...string) (*bufio.Scanner, int) {
	t.Helper()
	lines, pid, _ := startStoppable(t, binary, args...)
	return lines, pid
}

// startStoppable is like start, and also returns a function that ends the program early.
func startStoppable(t *testing.T, binary string, args ...string) (*bufio.Scanner, int, func()) {
	t.Helper()
	cmd := exec.Command(binary, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop := sync.OnceFunc(func() {
		if err := cmd.Process.Signal(os.Interrupt); err != nil {
			t.Error(err)
		}
		if _, err := io.Copy(io.Discard, out); err != nil {
			t.Error(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("treenode %s: %v", args[0], err)
		}
	})
	t.Cleanup(stop)
	return bufio.NewScanner(out), cmd.Process.Pid, stop
}

// node is one of a cluster.
type node struct {
	url    string
	pid    int
	leader bool
}

// kill ends the node at once.
func (n node) kill(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(n.pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

// farm starts three nodes with the example farm in them, the leader first.
func farm(t *testing.T, binary string) []node {
	t.Helper()
	lines, _ := start(t, binary, "dev", "--example", "gpu-farm", "--base-port", "0")
	row := regexp.MustCompile(`^n\d\s+(http://\S+)\s+(\d+)\s+(\w+)`)
	var nodes []node
	for len(nodes) < 3 && lines.Scan() {
		found := row.FindStringSubmatch(lines.Text())
		if found == nil {
			continue
		}
		pid, err := strconv.Atoi(found[2])
		if err != nil {
			t.Fatal(err)
		}
		n := node{url: found[1], pid: pid, leader: found[3] == "leader"}
		if n.leader {
			nodes = append([]node{n}, nodes...)
		} else {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) != 3 || !nodes[0].leader {
		t.Fatalf("treenode dev told of the nodes %v: %v", nodes, lines.Err())
	}
	return nodes
}

// shell is the command line against some nodes.
type shell struct {
	binary, endpoints string
}

func shellOf(binary string, nodes []node) shell {
	var urls []string
	for _, n := range nodes {
		urls = append(urls, n.url)
	}
	return shell{binary, strings.Join(urls, ",")}
}

// run executes a command, and returns what it printed.
func (s shell) run(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command(s.binary, args...)
	cmd.Env = append(os.Environ(), "TREENODE_ENDPOINTS="+s.endpoints)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("treenode %q: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// portsTried counts the ports that freeAddress has tried.
var portsTried atomic.Int32

// freeAddress returns an unused loopback address. Its port is below the ephemeral ones, so the kernel does not give it to
// another socket before the node listens.
func freeAddress(t *testing.T) string {
	t.Helper()
	const firstPort, attempts = 9000, 100
	for range attempts {
		// Do not listen: a child that another test starts meanwhile would keep the port until its exec.
		addr := fmt.Sprint("127.0.0.1:", firstPort+portsTried.Add(1))
		conn, err := net.Dial("tcp", addr)
		if errors.Is(err, syscall.ECONNREFUSED) {
			return addr
		}
		if err == nil {
			conn.Close()
		}
	}
	t.Fatalf("got no free port in %d attempts, want one", attempts)
	return ""
}

// waitFor returns once a URL responds successfully.
func waitFor(t *testing.T, url string) {
	t.Helper()
	for began := time.Now(); time.Since(began) < patience; time.Sleep(50 * time.Millisecond) {
		answer, err := http.Get(url) //nolint:gosec,noctx // this test's own node
		if err != nil {
			continue
		}
		if err := answer.Body.Close(); err != nil {
			t.Fatal(err)
		}
		if answer.StatusCode == http.StatusOK {
			return
		}
	}
	t.Fatalf("%s does not answer", url)
}
