package submit

import (
	"os"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
	"github.com/treenode/treenode/transport/wire"
)

func TestContainerThatCouldOutliveALicenceIsRefused(t *testing.T) {
	const label = ` --label "treenode.claim=$TREENODE_CONSUMER" `
	const project = ` -p "treenode-claim-$TREENODE_CONSUMER" `
	asking := func(class string) wire.Question {
		return wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1, class: 1}}}}
	}
	licence, bin := asking("CUSTOM_LICENCE"), t.TempDir()
	path := bin
	check := func(q wire.Question, isRefused bool, args ...string) {
		t.Helper()
		report := jobscript.Check(jobscript.Job{Args: args, Env: []string{"DOCKER_HOST=ssh://builder", "TREENODE_CONSUMER=outer", "PATH=" + path}})
		if err := CheckStoppable(q, args, report.Daemons, false); (err != nil) != isRefused {
			t.Errorf("%q with %+v: got the refusal %v, want one: %t", args, q, err, isRefused)
		}
	}
	if err := os.WriteFile(bin+"/docker", nil, 0o700); err != nil {
		t.Fatal(err)
	}
	for script, isRefused := range map[string]bool{
		// The wrapper judges these when they run.
		"docker run --rm x":                         false,
		"docker -H ssh://other run x":               false,
		"docker compose up; docker exec tools work": false,
		"PATH=/no/docker/here:$PATH; docker run x":  false,
		"PATH=$PATH:BIN; docker run x":              false,
		`env -i PATH="$PATH" docker run x`:          false,

		"sudo docker run" + label + "x":                 true,
		"sudo bash -c 'docker run" + label + "x'":       true,
		"sudo docker compose" + project + "up":          true,
		`dc() { sudo docker-compose "$@"; }; dc up`:     true,
		"sudo docker build .; sudo docker run --help":   false,
		"sudo podman run x; /usr/bin/podman-compose up": false,
		`[ -z "$DEBUG" ] || sudo docker run x`:          false,

		"BIN/docker run x":                    true,
		"BIN/docker-compose up":               true,
		"export PATH=BIN:$PATH; docker run x": true,
		"PATH=$(pwd)/bin:BIN docker run x":    true,
		"env PATH=BIN docker run x":           true,
		"env -i docker run x":                 true,

		"BIN/docker run" + label + "x":                                               false,
		"o=(--rm" + label + `); BIN/docker run "${o[@]}" x`:                          false,
		"echo treenode.claim=$TREENODE_CONSUMER >l; BIN/docker run --label-file l x": false,
		"BIN/docker run -d --name c" + label + "x; BIN/docker exec c work":           false,
		"BIN/docker compose" + project + "up":                                        false,
		`BIN/docker compose -p "tn-${TREENODE_JOB_ID}" up`:                           false,
		"BIN/docker run" + label + "x; BIN/docker run y":                             true,
		"BIN/docker run" + label + "x; BIN/docker start c":                           true,
		"BIN/docker run" + label + "x; BIN/docker compose -p shared up":              true,
		"BIN/docker -H ssh://other run" + label + "x":                                true,
		"DOCKER_CONTEXT=other BIN/docker run" + label + "x":                          true,
	} {
		check(licence, isRefused, "bash", "-c", strings.ReplaceAll(script, "BIN", bin))
	}
	path = t.TempDir() // a program that is missing at the job's start gets no wrapper
	check(licence, true, "bash", "-c", "PATH=$PATH:"+bin+"; docker run x")
	check(licence, false, "bash", "-c", "docker run x")
	check(licence, false, "docker", "run", "x")
	check(licence, true, "sudo", "docker", "run", "x")
	check(asking("PGPU"), false, "sudo", "docker", "run", "x")
	check(wire.Question{Query: "resources=VCPU:1&required=CUSTOM_FAST"}, false, "sudo", "docker", "run", "x")
	for _, q := range []wire.Question{licence, {Query: "resources1=VCPU:1,CUSTOM_PORT:1"}, {Groups: []wire.Group{{IDs: map[string][]string{"CUSTOM_PORT": {"80"}}}}}} {
		check(q, true, "sudo", "docker", "run", "x")
	}
}

func TestContainerThatCouldOutliveAnOuterLicenceIsRefused(t *testing.T) {
	args := []string{"sh", "-c", "sudo docker run x"}
	if err := CheckStoppable(wire.Question{}, args, jobscript.Check(jobscript.Job{Args: args}).Daemons, true); err == nil {
		t.Error("got no refusal, want one")
	}
}
