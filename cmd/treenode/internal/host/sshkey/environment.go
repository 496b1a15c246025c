package sshkey

import (
	"slices"
	"strings"
)

// WithoutLoaderVariables returns env without LD_LIBRARY_PATH and the dynamic loader's other variables. Users set them for their
// jobs, but OpenSSH and other programs of the system refuse to start with a foreign OpenSSL, such as conda's.
func WithoutLoaderVariables(env []string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(setting string) bool { return strings.HasPrefix(setting, "LD_") })
}
