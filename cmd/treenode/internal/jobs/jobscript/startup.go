package jobscript

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
)

// This file follows the files that a shell reads at its start, because they may replace the job's GPUs.

// startupFiles follows the files that a shell reads before its script.
func (c *checker) startupFiles(at place, program string, o options) {
	changedDir, lastWork := c.changedDir, c.lastWork
	paths, daemons := c.report.Paths, c.report.Daemons
	checksStatus, hasUnknownCode := c.checksStatus, c.hasUnknownCode
	s := c.newShell(program, options{interactive: o.interactive})
	for _, path := range startupPaths(filepath.Base(program), o) {
		s.source(at.atMost(guarded), path) // what these files do with a scheduler is no part of the job
	}
	c.changedDir, c.lastWork = changedDir, lastWork
	c.report.Paths, c.report.Daemons = paths, daemons
	c.checksStatus, c.hasUnknownCode = checksStatus, hasUnknownCode
}

// startupPaths returns the files that a shell reads, as the manuals of bash, zsh and dash list them.
func startupPaths(shell string, o options) (paths []string) {
	home := os.Getenv("HOME")
	if shell == "zsh" {
		dir := cmp.Or(os.Getenv("ZDOTDIR"), home)
		paths = append(paths, dir+"/.zshenv")
		if o.login {
			paths = append(paths, dir+"/.zprofile", dir+"/.zlogin")
		}
		if o.interactive {
			paths = append(paths, dir+"/.zshrc")
		}
		return paths
	}
	if o.login && !o.noProfile {
		profiles := []string{home + "/.profile"}
		if shell == "bash" {
			profiles = []string{home + "/.bash_profile", home + "/.bash_login", home + "/.profile"}
		}
		if i := slices.IndexFunc(profiles, exists); i >= 0 {
			paths = append(paths, profiles[i])
		}
		system, _ := filepath.Glob("/etc/profile.d/*.sh") // the pattern is valid
		paths = append(paths, system...)
		paths = append(paths, "/etc/profile")
	}
	switch {
	case shell == "bash" && !o.interactive:
		paths = append(paths, os.Getenv("BASH_ENV"))
	case shell == "bash" && !o.login && !o.noRC:
		paths = append(paths, cmp.Or(o.rcFile, home+"/.bashrc"), "/etc/bash.bashrc")
	case shell != "bash" && o.interactive:
		paths = append(paths, os.Getenv("ENV"))
	}
	return paths
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
