package hardware

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/treenode/treenode/internal/gpu"
)

// Programs lists names of programs, or patterns as in path.Match.
type Programs []string

// desktopPrograms may keep a compute context, mostly to encode video, without occupying their GPU.
var desktopPrograms = Programs{
	// Display servers and desktops.
	"Xorg", "Xwayland", "gnome-shell", "mutter-x11-frames", "kwin_wayland", "kwin_x11", "plasmashell", "cosmic-comp",
	"xdg-desktop-portal*", "snapd-desktop-integration", "nautilus", "gnome-control-center",
	// Remote desktops.
	"gnome-remote-desktop-daemon", "krdpserver", "xrdp", "nxnode.bin", "nxcodec.bin", "dcvagent", "pcoip-server",
	"sunshine", "rustdesk", "anydesk", "TeamViewer", "TeamViewer_Desktop", "parsecd", "chrome-remote-desktop-host",
}

// kernelNameBytes is the length at which the kernel cuts the name of a process.
const kernelNameBytes = 15

// Check returns an error for an entry that could match no program.
func (p Programs) Check() error {
	for _, pattern := range p {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" || strings.ContainsAny(pattern, "/ ") {
			return fmt.Errorf("%q is not a valid program name or pattern: omit the directory and arguments, as in ollama or 'obs*', and write ? for a blank", pattern)
		}
	}
	return nil
}

// Remove deletes the processes of the programs from list, and returns the rest.
func (p Programs) Remove(list []gpu.Process) []gpu.Process {
	return slices.DeleteFunc(list, func(process gpu.Process) bool {
		name := process.Program
		return slices.ContainsFunc(p, func(pattern string) bool {
			matches, _ := path.Match(pattern, name) // an invalid pattern matches nothing
			matchesTruncated := len(name) == kernelNameBytes && strings.HasPrefix(pattern, name)
			return matches || matchesTruncated
		})
	})
}

// Ignore removes the processes of the programs from the machine's GPUs.
func (m *Machine) Ignore(programs Programs) {
	for _, g := range m.GPUs() {
		g.Processes = programs.Remove(g.Processes)
	}
}
