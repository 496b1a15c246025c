package cmdutil

import (
	"runtime/debug"
	"strings"
)

// versionDefault is what a build from a checkout calls itself.
const versionDefault = "0.2.0-dev"

// released and revision are set by the release build (-ldflags -X).
var released, revision string

// Version is what this program calls itself.
var Version = versionOf(released, buildInfo())

func buildInfo() *debug.BuildInfo {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return &debug.BuildInfo{}
	}
	return info
}

// untagged begins what the go command calls a commit that no tag comes before.
const untagged = "v0.0.0-"

// versionOf is the release's version, or the one that "go install …@VERSION" was
// told. Only a checkout has a revision; what the go command calls that is no version.
func versionOf(released string, info *debug.BuildInfo) string {
	installed := info.Main.Version
	switch {
	case released != "":
		return released
	case installed == "" || installed == "(devel)" || strings.HasPrefix(installed, untagged) || revisionOf(info) != "":
		return versionDefault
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
	if commit, is := strings.CutPrefix(info.Main.Version, untagged); is {
		return commit[strings.LastIndex(commit, "-")+1:]
	}
	return ""
}

// Revision is the commit that the program was built from.
func Revision() string {
	if revision != "" {
		return revision
	}
	if found := revisionOf(buildInfo()); found != "" {
		return found
	}
	return "unknown"
}
