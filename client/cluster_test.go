package client_test

import (
	"bufio"
	"log"
	"os"
	"os/exec"
	"strings"
)

// startCluster starts an empty three-node cluster for an example. The cluster
// runs in a child process so that these tests do not import the server.
func startCluster() (endpoints []string, stop func()) {
	cmd := exec.Command("go", "run", "./internal/exampleserver")
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		log.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		log.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		log.Fatal(err)
	}
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		log.Fatalf("the example server did not start: %v", err)
	}
	return strings.Fields(line), func() {
		_ = stdin.Close() // Wait reports whether the server exited
		if err := cmd.Wait(); err != nil {
			log.Fatal(err)
		}
	}
}
