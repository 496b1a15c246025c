package container

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// imageTimeout limits Image.Check. It is below the time that a waiter allows for the check of a machine.
const imageTimeout = 7 * time.Second

// daemonVariables select the daemon and the user's settings.
var daemonVariables = []string{"DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_CONFIG", "DOCKER_CERT_PATH", "DOCKER_TLS_VERIFY"}

// Image is an image that a job's machine must have, or be able to pull.
type Image struct {
	Name string `json:"Name"`
	// Options and Env are the global options and the variables with which the job reaches its daemon.
	Options []string `json:"Options,omitempty"`
	Env     []string `json:"Env,omitempty"`
	// NoPull is set for --pull=never.
	NoPull bool `json:"NoPull,omitempty"`
	// Submitted is the submitting machine's version. A machine with an older one is unusable, unless AllowsOlder is set.
	Submitted   Version `json:"Submitted,omitzero"`
	AllowsOlder bool    `json:"AllowsOlder,omitempty"`
	// Sources are the paths that the container mounts.
	Sources []string `json:"Sources,omitempty"`
}

// Findings are the differences between a machine and what a container's user expects.
type Findings struct {
	// Older, if not empty, says that the job must not use the machine's version of the image.
	Older string `json:"Older,omitempty"`
	// Warning names the differences with which the job may run.
	Warning string `json:"Warning,omitempty"`
}

// Key is the same for images that the same machines can run.
func (i *Image) Key() string {
	key := *i
	key.Sources = nil
	return fmt.Sprint(key)
}

// image returns the image of a command that runs with the given environment.
func (c *Command) image(env []string) *Image {
	image := &Image{Name: c.operands[0], Options: c.docker[1:], NoPull: c.options.Last("--pull").Value == "never"}
	for _, name := range daemonVariables {
		if value := process.Getenv(env, name); value != "" {
			image.Env = append(image.Env, name+"="+value)
		}
	}
	for _, v := range c.volumes() {
		image.Sources = append(image.Sources, v.source)
	}
	return image
}

// Check returns an error if this machine cannot get the image. program is the path of docker, and dir is the job's directory.
func (i *Image) Check(ctx context.Context, program, dir string) (Findings, error) {
	ctx, cancel := context.WithTimeout(ctx, imageTimeout)
	defer cancel()
	d := i.daemon(program)
	own, err := d.inspect(ctx, i.Name)
	if err != nil && !i.NoPull {
		err = d.checkPull(ctx, i.Name)
	}
	found := i.compare(own)
	for _, source := range i.Sources {
		if !path.IsAbs(source) {
			source = path.Join(dir, source)
		}
		if _, err := os.Stat(source); errors.Is(err, fs.ErrNotExist) { // the daemon may read what the user may not
			found.Warning += "; it lacks " + source + ", the source of a volume"
		}
	}
	found.Warning = strings.TrimPrefix(found.Warning, "; ")
	return found, err
}

func (i *Image) daemon(program string) docker {
	env := slices.DeleteFunc(os.Environ(), func(setting string) bool {
		name, _, _ := strings.Cut(setting, "=")
		return slices.Contains(daemonVariables, name)
	})
	return docker{args: append([]string{program}, i.Options...), env: append(env, i.Env...)}
}

// checkPull begins a real pull, because only the daemon knows its proxies and mirrors. It cancels the pull once the
// registry has confirmed the image, and leaves the download to the job.
func (d docker) checkPull(ctx context.Context, name string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !strings.Contains(path.Base(name), ":") {
		name += ":latest" // otherwise docker prints the default tag before it asks the registry
	}
	var isConfirmed atomic.Bool
	confirm := func([]byte) {
		isConfirmed.Store(true)
		cancel()
	}
	d.onStderr = func(text []byte) {
		if bytes.Contains(text, []byte("Copying blob")) { // Podman reports its progress there, and begins before it asks the registry
			confirm(text)
		}
	}
	err := d.call(ctx, &output{onWrite: confirm}, "pull", name)
	if isConfirmed.Load() {
		return nil
	}
	return err
}
