package cmdutil

import (
	"runtime/debug"
	"strings"
)

// defaultVersion is the version of a build without a tag. Its last number counts the builds that have
// been handed out, so that doctor can tell which of two is older.
const defaultVersion = "0.2.0-dev.18"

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

// pseudoCommit returns the commit in a pseudo-version, which the go command gives to a commit without
// a tag: v0.2.1-0.20261218000000-0123456789ab. It returns "" for other versions.
func pseudoCommit(version string) string {
	const timeLength, commitLength = 14, 12
	fields := strings.FieldsFunc(version, func(r rune) bool { return r == '-' || r == '.' })
	n := len(fields)
	if n < 2 || len(fields[n-2]) != timeLength || len(fields[n-1]) != commitLength {
		return ""
	}
	return fields[n-1]
}

// versionOf returns the release version, or the tag that the go command has built, from a checkout or
// with "go install …@VERSION". A commit without a tag, or with uncommitted changes, gets defaultVersion.
func versionOf(released string, info *debug.BuildInfo) string {
	if released != "" {
		return released
	}
	version, known := strings.CutPrefix(info.Main.Version, "v")
	if !known || strings.HasSuffix(version, "+dirty") || pseudoCommit(version) != "" {
		return defaultVersion
	}
	return version
}

func revisionOf(info *debug.BuildInfo) string {
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value
		}
	}
	return pseudoCommit(info.Main.Version)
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
