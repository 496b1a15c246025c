package processes

import "testing"

func TestSubmitFindsFaultsOfShare(t *testing.T) {
	t.Parallel()
	l := newSeparateLab(t)
	l.prepare(t)
	const submit = "treenode submit --gpus 1 --below "

	// An editable install counts even if an earlier check of the machine has succeeded.
	const site, inProject = "~/env/lib/python3.11/site-packages", "umask 022; mkdir -p /mnt/project; cd /mnt/project; export VIRTUAL_ENV=~/env; "
	l.must(t, "gpu-1", inProject+submit+"gpu-2 --name before -- true; treenode wait before")
	l.must(t, "gpu-1", "mkdir -p "+site+"; echo /mnt/project/src >"+site+"/__editable__.vision-2.pth")
	l.must(t, "gpu-2", "mkdir -p "+site+"; echo ~/old/src >"+site+"/__editable__.vision-1.pth")
	l.expect(t, "gpu-1", inProject+"! "+submit+"gpu-2 -- true", 0, "gpu-2 is left out: its editable install leads to /home/ann/old/src, not to /mnt/project/src")

	l.expect(t, "gpu-1", "mkdir -p lab/project; cd lab/project; ! "+submit+"gpu-2 --copy -- true", 0, "check that it is mounted there")

	l.admin.must(t, ".", `users=$(sed s/:54321:54321:/:54322:54321:/ gpu-3/passwd); echo "$users" >gpu-3/passwd; chown -R 54322 gpu-3/home/ann`)
	for _, script := range []string{
		inProject + "! " + submit + "gpu-3 -- true",
		inProject + "! " + submit + "gpu-3 --copy -- true",
		"mkdir -m 700 /mnt/private; cd /mnt/private; ! " + submit + "gpu-3 -- true",
	} {
		l.expect(t, "gpu-1", script, 0, "gpu-3 is left out", "Your user ID is 54322 there, and 54321 here")
	}
	// The other ID does no harm if the group may write.
	l.must(t, "gpu-1", "umask 002; mkdir /mnt/group; cd /mnt/group; "+submit+"gpu-3 --name group -- true; treenode wait group")
	// That success does not count for a log with other permissions.
	l.expect(t, "gpu-1", "umask 022; cd /mnt/group; ! "+submit+"gpu-3 -- true", 0, "you cannot write the log")
}

func TestSSHIgnoresLibrariesOfJob(t *testing.T) {
	t.Parallel()
	l := newSeparateLab(t)
	const foreign = "mkdir -p lib; echo broken >lib/libcrypto.so.3; export LD_LIBRARY_PATH=~/lib; if ssh -V; then exit 1; fi; cd /mnt; "
	l.must(t, "gpu-1", foreign+loginEverywhere+" --yes")
	const job = " --gpus 1 --below gpu-2 -- sh -c 'echo libraries: $LD_LIBRARY_PATH'"
	l.expect(t, "gpu-1", foreign+"treenode submit --name lib"+job+"; treenode wait lib; treenode logs lib", 0, "libraries: /home/ann/lib")
	l.expect(t, "gpu-1", foreign+"treenode submit --attach"+job, 0, "libraries: /home/ann/lib")
}

// Two machines are tried, because the queue could choose one of them anyway.
func TestNextPartPrefersLastMachine(t *testing.T) {
	t.Parallel()
	l := newSeparateLab(t)
	l.prepare(t)
	awaitPart := func(part string) {
		t.Helper()
		l.must(t, "gpu-1", "timeout 60 sh -c 'until test -s /mnt/part-"+part+"; do sleep 0.2; done' || { treenode logs big; false; }")
	}
	l.admin.must(t, ".", "treenode cordon gpu-1; treenode cordon gpu-2")
	l.must(t, "gpu-1", `cd /mnt; treenode submit --gpus 1 --requeue 3 --name big -- sh -c '
		hostname >>machines; echo $PPID $$ >part-$TREENODE_PART; test $TREENODE_PART = 4 || exec sleep 600'`)
	for _, step := range []struct{ part, machine, change string }{
		{"1", "gpu-3", "treenode uncordon gpu-2"},
		{"2", "gpu-3", "treenode cordon gpu-3"},
		{"3", "gpu-2", "treenode uncordon gpu-3; treenode uncordon gpu-1"},
	} {
		awaitPart(step.part)
		l.expect(t, "gpu-1", "tail -n 1 /mnt/machines", 0, step.machine)
		l.admin.must(t, ".", step.change)
		l.must(t, step.machine, "kill -TERM $(cat /mnt/part-"+step.part+")") // as at a shutdown
	}
	l.expect(t, "gpu-1", "treenode wait big; cat /mnt/machines", 0, "gpu-3 gpu-3 gpu-2 gpu-2")
}
