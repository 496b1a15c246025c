package cmdutil

import (
	"runtime/debug"
	"strings"
)

// defaultVersion is the version of a build from a checkout. Its last number counts the builds that have
// been handed out, so that doctor can tell which of two is older.
const defaultVersion = "0.2.0-dev.4"

// released and revision are set by the release build (-ldflags -X).
var released, revision string

// Version is the version of this binary.
var Version = versionOf(released, buildInfo())

func buildInfo() *debug.BuildInfo {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return &debug.BuildInfo{}
	}
	return info
}

// pseudoVersionPrefix starts the version that the go command gives a commit with no earlier tag.
const pseudoVersionPrefix = "v0.0.0-"

// versionOf returns the release version, or the version given to "go install …@VERSION". A build
// from a checkout or an untagged commit gets defaultVersion.
func versionOf(released string, info *debug.BuildInfo) string {
	installed := info.Main.Version
	switch {
	case released != "":
		return released
	case installed == "" || installed == "(devel)" || strings.HasPrefix(installed, pseudoVersionPrefix) || revisionOf(info) != "":
		return defaultVersion
	default:
		return strings.TrimPrefix(installed, "v")
	}
}

func revisionOf(info *debug.BuildInfo) string {
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	if commit, is := strings.CutPrefix(info.Main.Version, pseudoVersionPrefix); is {
		return commit[strings.LastIndex(commit, "-")+1:]
	}
	return ""
}

// Revision returns the commit that the binary was built from.
func Revision() string {
	if revision != "" {
		return revision
	}
	if found := revisionOf(buildInfo()); found != "" {
		return found
	}
	return "unknown"
}
