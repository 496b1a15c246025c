package processes

import "testing"

func TestRequeuedPartsAreOneJob(t *testing.T) {
	t.Parallel()
	l := newSubmitLab(t, 1)
	l.expectOutput(t, `KEY=kept treenode submit --gpus 1 --for 2s --requeue 1 --name big -- sh -c 'echo $KEY-$TREENODE_PART >>ran; test -e fixed || exec sleep 600'
		treenode wait big || echo code $?; treenode jobs`, "code 124", "timeout, part 2/2")
	l.expectOutput(t, "touch fixed; KEY=new0123456789abcdef treenode retry big --for 1h; treenode wait big; treenode jobs", "done, part 1/2")
	l.expectOutput(t, "echo ran: $(cat ran).", "ran: kept-1 kept-2 new0123456789abcdef-1.")
	l.expectRejected(t, "treenode submit --gpus 1 --requeue -1 -- true", 2, "from 0 to 1000")
	l.expectRejected(t, "treenode submit --gpus 1 --requeue 1 --attach -- true", 125, "--requeue is for jobs in the background")
}

// The job has a copy on a machine that shares nothing, so each part must wait for that machine, although others are free.
func TestRequeueAfterDrainShutdownAndPowerCut(t *testing.T) {
	t.Parallel()
	l := newSeparateLab(t)
	l.prepare(t)
	await := func(condition string) {
		t.Helper()
		l.must(t, "gpu-1", "timeout 60 sh -c 'until "+condition+"; do sleep 0.2; done' || { treenode jobs big -o json; treenode logs big; false; }")
	}
	l.admin.must(t, ".", "treenode cordon gpu-1; treenode cordon gpu-3")
	l.must(t, "gpu-1", `mkdir project; cd project
		echo 'echo $TREENODE_PART >>parts; echo parts: $(cat parts); echo $PPID $$ >/mnt/part-$TREENODE_PART; test $TREENODE_PART = 4 || exec sleep 600' >train.sh
		treenode submit --copy --gpus 1 --lease 6s --requeue 9 --name big -- sh train.sh`)
	await("test -s /mnt/part-1")

	l.admin.must(t, ".", "treenode uncordon gpu-1; treenode uncordon gpu-3; treenode drain gpu-2 --release --wait 1ms --yes")
	await(`treenode jobs | grep -q "place 1), part 2/10"`)
	l.expect(t, "gpu-1", "treenode logs big", 0, "parts: 1")
	l.admin.must(t, ".", "treenode uncordon gpu-2")
	await("test -s /mnt/part-2")

	l.must(t, "gpu-2", "kill -TERM $(cat /mnt/part-2)") // a shutdown signals the supervisor and the command
	await("test -s /mnt/part-3")

	l.powerOff("gpu-2")
	await(`treenode jobs | grep -q "running (out of touch), part 3/10"`)
	l.admin.must(t, ".", "sed '/^Host gpu-2/,+3d' ssh_config >others; cat others >ssh_config") // gpu-2 restarts with another port
	l.boot(t, "gpu-2")
	l.admin.must(t, ".", `treenode agent --root gpu-2/files --run-dir gpu-2/run --interval 1s & trap "kill $!" EXIT
		timeout 60 sh -c 'until test -s share/part-4; do sleep 0.2; done'`)
	l.expect(t, "gpu-1", "treenode wait big; treenode logs big", 0, "parts: 1 2 3 4")
}
