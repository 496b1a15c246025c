package waiter

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/dispatch"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/sweep"
)

// This file stores the environments of orders, so that many orders share one copy.
//
// Secrets are not shared. They are small, and each stays in the Job.Env of its order, so that it leaves the disk with
// that order, whatever happens to the waiter.

const (
	// maxChangedBytes limits the variables that a submission stores in its orders instead of in a new file.
	maxChangedBytes = 1024
	// shareFor limits how long new submissions reuse a file in which some values differ from theirs, because reuse keeps the
	// outdated values on disk.
	shareFor = 24 * time.Hour
)

var errEnvironmentLost = errors.New("the file with its environment is missing or damaged")

// Environment describes the variables of a job, also after its end.
type Environment struct {
	// File names a file of the waiter with settings that are not secret. Each is followed by a zero byte.
	File string `json:"File"`
	// Changed has the settings that replace those in File, or are added to them.
	Changed [][]byte `json:"Changed,omitempty"`
	// Secrets has the checksums of the other variables.
	Secrets map[string]string `json:"Secrets,omitempty"`
}

// environmentFile is the File of an Environment.
type environmentFile struct {
	name     string
	content  []byte
	settings []string
	created  time.Time
}

func newEnvironmentFile(settings []string) *environmentFile {
	f := &environmentFile{settings: settings, created: time.Now()}
	for _, setting := range settings {
		f.content = append(f.content, setting+"\x00"...)
	}
	f.name = digest(f.content)
	return f
}

// changesTo returns the settings that turn the file's settings into the given ones, which are sorted. It reports false if
// they need a file of their own: the file is nil or old, has a variable that they lack, or differs too much.
func (f *environmentFile) changesTo(settings []string) (changed [][]byte, ok bool) {
	if f == nil || time.Since(f.created) > shareFor {
		return nil, false
	}
	size := 0
	for _, setting := range settings {
		if _, found := slices.BinarySearch(f.settings, setting); !found {
			changed = append(changed, []byte(setting))
			size += len(setting)
		}
	}
	if size > maxChangedBytes || len(applyChanges(f.settings, changed)) != len(settings) {
		return nil, false
	}
	return changed, true
}

// applyChanges returns the settings of a file together with those of Environment.Changed.
func applyChanges(settings []string, changed [][]byte) (env [][]byte) {
	replaced := map[string]bool{}
	for _, setting := range changed {
		replaced[nameOf(string(setting))] = true
	}
	for _, setting := range settings {
		if !replaced[nameOf(setting)] {
			env = append(env, []byte(setting))
		}
	}
	return append(env, changed...)
}

func nameOf(setting string) string {
	name, _, _ := strings.Cut(setting, "=")
	return name
}

// splitDerived separates the settings that follow from the order's directory and values. They are in no Environment.
func (o *Order) splitDerived(env [][]byte) (given, derived [][]byte) {
	ofSweep := sweep.Settings(o.Values)
	for _, setting := range env {
		if bytes.HasPrefix(setting, []byte("PWD=")) || slices.ContainsFunc(ofSweep, func(s []byte) bool { return bytes.Equal(s, setting) }) {
			derived = append(derived, setting)
		} else {
			given = append(given, setting)
		}
	}
	return given, derived
}

// splitSecrets returns the sorted settings that may be in an Environment, and the others.
func splitSecrets(env [][]byte) (kept, others []string) {
	for _, setting := range dispatch.Convert[string](env) {
		if name, value, _ := strings.Cut(setting, "="); isSecret(name, value) {
			others = append(others, setting)
		} else {
			kept = append(kept, setting)
		}
	}
	slices.Sort(kept)
	return kept, others
}

// shareEnvironment puts the submission's variables before each order's own variables, and sets the order's Environment. It
// adds the file with the shared variables to the submission, and returns that file. It reuses the previous file if
// possible, as in a loop that changes one variable.
func (s *Submission) shareEnvironment(previous *environmentFile) *environmentFile {
	kept, secrets := splitSecrets(s.Env)
	file := previous
	changed, ok := file.changesTo(kept)
	if !ok {
		file = newEnvironmentFile(kept)
	}
	s.AddFile(file.content)
	checksums := checksumsOf(secrets)
	keptBytes, secretBytes := dispatch.Convert[[]byte](kept), dispatch.Convert[[]byte](secrets)
	for _, o := range s.Orders {
		given, derived := o.splitDerived(o.Job.Env)
		ownKept, ownSecrets := splitSecrets(given)
		own := dispatch.Convert[[]byte](ownKept)
		o.Environment = &Environment{File: file.name, Changed: slices.Concat(changed, own), Secrets: checksums}
		if len(ownSecrets) > 0 {
			o.Environment.Secrets = checksumsOf(ownSecrets)
			maps.Copy(o.Environment.Secrets, checksums)
		}
		o.Job.Env = slices.Concat(keptBytes, own, secretBytes, dispatch.Convert[[]byte](ownSecrets), derived)
		o.numShared = len(kept) + len(own)
	}
	return file
}

// stored returns the order as its file has it.
func (o *Order) stored() *Order {
	if o.Environment == nil {
		return o
	}
	stored := *o
	stored.Format = o.formatFrom(sharingFormat)
	stored.Job.Env = o.Job.Env[o.numShared:]
	return &stored
}

// readSettings returns the content of an Environment's File.
func (d Dir) readSettings(file string) ([]string, error) {
	content, err := os.ReadFile(d.path(filesDir, file))
	if err != nil {
		return nil, err
	}
	if digest(content) != file {
		return nil, errEnvironmentLost
	}
	return strings.FieldsFunc(string(content), func(r rune) bool { return r == 0 }), nil
}

// loadEnvironment completes Job.Env of an order from Dir.load. The job must not start unless the call has succeeded. The
// error is errEnvironmentLost if no later call can succeed.
func (d Dir) loadEnvironment(o *Order) error {
	if o.Environment == nil {
		return nil
	}
	defer dispatch.UseFiles(string(d))()
	settings, err := d.readSettings(o.Environment.File)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(d.path(o.Job.ID + orderSuffix)); err != nil {
			return fmt.Errorf("the directory of the orders has gone: %w", err)
		}
		return errEnvironmentLost
	} else if err != nil {
		return err
	}
	shared := applyChanges(settings, o.Environment.Changed)
	o.Job.Env = slices.Concat(shared, o.Job.Env)
	o.numShared = len(shared)
	return nil
}

// keepEnvironment gives an order of an earlier release an Environment, before the order loses Job.Env. If the Environment
// cannot be stored, the variables stay unknown.
func (d store) keepEnvironment(o *Order) {
	if o.Environment != nil || len(o.Job.Env) == 0 {
		return
	}
	given, _ := o.splitDerived(o.Job.Env)
	kept, secrets := splitSecrets(given)
	if file := newEnvironmentFile(kept); d.writeFile(file.name, file.content) == nil {
		o.Environment = &Environment{File: file.name, Secrets: checksumsOf(secrets)}
	}
}
