package submit

import (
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
	licence := asking("CUSTOM_LICENCE")
	check := func(q wire.Question, isRefused bool, args ...string) {
		t.Helper()
		report := jobscript.Check(jobscript.Job{Args: args, Env: []string{"DOCKER_HOST=ssh://builder", "TREENODE_CONSUMER=outer"}})
		if err := CheckStoppable(q, args, report.Daemons, false); (err != nil) != isRefused {
			t.Errorf("%q with %+v: got the refusal %v, want one: %t", args, q, err, isRefused)
		}
	}
	for script, isRefused := range map[string]bool{
		"docker run --rm x":                    true,
		"docker run --name c x; docker rm c":   true,
		"sudo docker run" + label + "x":        true,
		"docker run x; sudo true":              true,
		"docker run" + label + "x":             false,
		"docker run --label-file labels x":     true,
		"podman run x; docker build -t run .":  false,
		`[ -z "$DEBUG" ] || docker run x bash`: false,

		"docker run --help":                              false,
		"docker run x --help":                            true,
		"docker run $(cat image)":                        true,
		`d() { docker run --rm "$@"; }; d` + label + "x": false,
		"docker run ${TREENODE_CONSUMER:+--label treenode.claim=$TREENODE_CONSUMER} x": false,
		"docker run" + label + "x; docker run -v $(pick):/d x":                         true,

		"trap 'docker rm -f c' EXIT; docker run -d --name c x; work": true,
		"docker -H ssh://other run" + label + "x":                    true,

		"export DOCKER_HOST=ssh://other; docker run" + label + "x": true,
		"DOCKER_CONTEXT=other docker run" + label + "x":            true,
		"sudo bash -c 'docker run" + label + "x'":                  true,

		"docker exec tools work":                                    true,
		"docker container start -a tools":                           true,
		"docker restart tools":                                      true,
		"docker exec tools work; docker run -d" + label + "x":       true,
		"docker run --rm" + label + "x; docker exec tools work":     true,
		"docker create --name c" + label + "x; docker start -a c":   true, // c may be an earlier job's
		"c=$(docker run -d" + label + "x); docker exec $c work":     false,
		"c=$(docker create x); docker cp $c:/out .; docker rm $c":   false,
		"podman exec tools work; podman-compose up; docker logs db": false,

		"docker run -d --name c" + label + "x; docker exec -it -w /w c work":      false,
		"docker run -d --name c" + label + "x >/dev/null; docker exec tools work": true,
		"docker run -d --name c-$$" + label + "x; docker exec c-$$ work":          false,
		"c=$(docker run -d" + label + `x); bash -c "docker exec $c work -v"`:      false,
		"c=$(docker run -d" + label + `x); trap "docker exec $c save" EXIT`:       false,
		"echo treenode.claim=$TREENODE_CONSUMER >l; docker run --label-file l x":  false,

		"docker run --name c" + label + "x & docker exec c work": false,
		"docker run -e treenode.claim=$TREENODE_CONSUMER x":      true,
		"docker run -dl treenode.claim=$TREENODE_CONSUMER x":     false,

		"docker run --name c-$$" + label + "x & docker exec c-$$ work": false,

		"docker compose -p treenode-claim- up":                               true, // the user's shell has expanded the variable
		"docker run --label treenode.claim= x":                               true,
		"docker compose -p treenode-claim-$TREENODE_CONSUMER-test up":        true,
		`[ -n "$CUDA_VISIBLE_DEVICES" ] || exit; docker compose up`:          true,
		"docker run" + label + "$(cat image); docker exec tools work":        true,
		`bash -c "docker run --label treenode.claim=$TREENODE_CONSUMER x"`:   false,
		`trap "docker run --label treenode.claim=$TREENODE_CONSUMER x" EXIT`: false,
		`eval "docker run --label treenode.claim=$TREENODE_CONSUMER x"`:      false,
		`docker run --label "treenode.claim=${TREENODE_CONSUMER:-none}" x`:   false,
		`docker run --label "treenode.claim=${TREENODE_CONSUMER:?}" x`:       false,

		"docker compose -p treenode-claim-$TREENODE_JOB_ID up":                                  true,
		`docker compose -p "treenode-claim-${TREENODE_CONSUMER:-local}" up`:                     false,
		`docker compose -p "treenode-claim-${TREENODE_CONSUMER:?}" up`:                          false,
		"docker run --label treenode.claim=$TREENODE_JOB_ID x":                                  true,
		"docker run --label treenode.claim=$TREENODE_CONSUMER-db x":                             true,
		"docker compose -p treenode-claim-${TREENODE_CONSUMER:0:8} up":                          true,
		"docker compose -p my-treenode-claim-$TREENODE_CONSUMER up":                             true,
		"docker compose -p treenode-claim-${TREENODE_CONSUMER-dev} up":                          false,
		"docker run --label=treenode.claim=$TREENODE_CONSUMER x":                                false,
		`. ./env-$TREENODE_CONSUMER; if [ -n "$USE" ]; then docker run x; fi`:                   true,
		`if [ -n "$TREENODE_CONSUMER" ]; then docker run` + label + "x; else docker run x; fi":  false,
		`[ -n "$TREENODE_CONSUMER" ] || TREENODE_CONSUMER=dev; docker compose` + project + "up": false,
		`if [ -z "${TREENODE_JOB_ID:-}" ]; then docker run -it x bash; fi`:                      false,
		"docker compose -p treenode-claim-${TREENODE_JOB_ID}_$TREENODE_CONSUMER up":             true,
		"p=treenode-claim-$TREENODE_CONSUMER; docker compose -p ${p:0:23} up":                   true,
		"p=treenode-claim-$TREENODE_CONSUMER; docker compose -p ${p:?} up":                      false,
		"docker run -l=treenode.claim=$TREENODE_CONSUMER x":                                     false,
		"docker run x" + label:                          true,
		"docker run $(options)" + label + "x":           false,
		"o=(--rm" + label + `); docker run "${o[@]}" x`: false,
		`case $TREENODE_CONSUMER in "") docker run x;; *) docker run` + label + "x;; esac": false,
		"docker compose up":                                                                     true,
		"docker-compose run --rm" + label + "x":                                                 true, // the services that x depends on lack the label
		"docker compose -p fixed exec x work":                                                   true,
		"sudo docker compose" + project + "up":                                                  true,
		"docker run -d" + label + "x; docker compose up":                                        true,
		`dc() { docker-compose "$@"; }; dc up -d`:                                               true,
		"docker compose build; docker compose down":                                             false,
		`cd "$(dirname "$0")"; docker compose -f "$(pwd)/a.yml"` + project + "up":               false,
		"dc() { docker-compose" + project + `"$@"; }; dc up -d; docker exec $(dc ps -q x) work`: false,
		`p=treenode-claim-$TREENODE_CONSUMER; docker compose --project-name="$p" run x`:         false,
	} {
		check(licence, isRefused, "bash", "-c", script)
	}
	check(licence, false, "docker", "run", "x")
	check(licence, true, "sudo", "docker", "run", "x")
	check(asking("PGPU"), false, "env", "docker", "run", "x")
	check(wire.Question{Query: "resources=VCPU:1&required=CUSTOM_FAST"}, false, "env", "docker", "run", "x")
	for _, q := range []wire.Question{licence, {Query: "resources1=VCPU:1,CUSTOM_PORT:1"}, {Groups: []wire.Group{{IDs: map[string][]string{"CUSTOM_PORT": {"80"}}}}}} {
		check(q, true, "env", "A=1", "docker", "run", "x")
	}
}

func TestContainerThatCouldOutliveAnOuterLicenceIsRefused(t *testing.T) {
	args := []string{"sh", "-c", "docker run x"}
	if err := CheckStoppable(wire.Question{}, args, jobscript.Check(jobscript.Job{Args: args}).Daemons, true); err == nil {
		t.Error("got no refusal, want one")
	}
}
