package container

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/host/hostpath"
)

// This file finds the files of the machine that a container mounts.

// volume is a bind mount. Its source may be relative to the job's working directory.
type volume struct{ source, target string }

// volumes returns the bind mounts of -v and --mount. Named volumes belong to the daemon, and are left out.
func (c *Command) volumes() (volumes []volume) {
	for _, o := range c.options {
		switch o.Name {
		case "-v", "--volume":
			if parts := strings.Split(o.Value, ":"); len(parts) > 1 && strings.IndexAny(parts[0], "/.") == 0 {
				volumes = append(volumes, volume{parts[0], parts[1]})
			}
		case "--mount":
			fields, _ := csv.NewReader(strings.NewReader(o.Value)).Read() // docker rejects an invalid value
			values := map[string]string{}
			for _, field := range fields {
				key, value, _ := strings.Cut(field, "=")
				values[strings.ToLower(key)] = value
			}
			if strings.EqualFold(values["type"], "bind") {
				volumes = append(volumes, volume{cmp.Or(values["source"], values["src"]), cmp.Or(values["target"], values["dst"], values["destination"])})
			}
		}
	}
	return volumes
}

// HostPath returns the path on this machine of a file in the container, or "" if the file is not known to be in a volume.
func (c *Command) HostPath(path string) (found string) {
	if !filepath.IsAbs(path) {
		path = filepath.Join(c.options.Last("-w", "--workdir").Value, path)
	}
	for _, v := range c.volumes() {
		if name, err := filepath.Rel(v.target, path); err == nil && filepath.IsLocal(name) {
			found = filepath.Join(v.source, name)
		}
	}
	return found
}

// CheckCopy returns an error if args call "docker run" with a volume that would not follow the job into a copy of its
// project. The project's path must have no symbolic links.
func CheckCopy(args []string, project string) error {
	c, err := Parse(args)
	if c == nil {
		return err
	}
	for _, v := range c.volumes() {
		if !filepath.IsAbs(v.source) {
			return fmt.Errorf("--copy cannot be combined with the volume %s, whose path would lead elsewhere from the copy. Give an absolute path outside the project", v.source)
		}
		source := hostpath.Resolve(v.source)
		if hostpath.IsWithin(source, project) || hostpath.IsWithin(project, source) || hostpath.IsWithin(v.source, project) {
			return fmt.Errorf("--copy cannot be combined with the volume %s, through which the container would see the project, not its copy. "+
				"Put the code into the image and mount only paths outside %s, or use a directory that the machines share in place of --copy", v.source, project)
		}
	}
	return nil
}
