package clustercmd

import (
	"os"
	"strings"
)

// inContainer reports whether the command runs in treenode's image, or in another container whose first process is
// this program. Any other container, such as one for development, says nothing about how the nodes run.
func inContainer() bool {
	self, err := os.Executable()
	first, _ := os.Readlink("/proc/1/exe") // empty if that process is another user's
	return err == nil && (self == "/treenode" || self == first)
}

// adviseForContainers replaces the advice that needs systemd on a node. It leaves that for agents, which run on their hosts.
func adviseForContainers(f findings) {
	replacer := strings.NewReplacer(
		"`systemctl start treenode`", "start the node's container",
		"`systemctl stop treenode`", "stop the node's container",
		"run `systemctl restart treenode`", "restart the node's container",
		"`systemctl restart treenode`", "restart the node's container",
		"systemctl status treenode", "docker ps -a or kubectl get pods",
		"journalctl -u treenode", "docker logs or kubectl logs",
	)
	for i := range f {
		f[i].Fix = replacer.Replace(f[i].Fix)
	}
}
