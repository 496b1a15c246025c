package cmdutil

import (
	"os"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/auth/keystone"
)

// ofKubernetes are the settings that pods get for each service; those of one whose name
// begins with treenode begin as ours do. A port is a URL there, and so is told from one
// that an operator has set.
var ofKubernetes = lazyregexp.New(`^TREENODE_(SERVICE_|.*_SERVICE_(HOST|PORT)|(.*_)?PORT(=[a-z]+://|_\d+_(TCP|UDP|SCTP)))`)

// WarnUnknownVariables names the variables that look like ours and do nothing: an option
// that is misspelt there is missed by nobody else.
func WarnUnknownVariables(cmd *cobra.Command, log hclog.Logger) {
	known := map[string]bool{
		KeysVariable: true, TokenVariable: true, EndpointsVariable: true, keystone.PasswordVariable: true,
		ProvidersVariable: true, ConsumerVariable: true, FenceVariable: true, OuterVariable: true,
		"TREENODE_FAILPOINT_FILE": true, "TREENODE_CLOCK_FILE": true, // of builds for tests
	}
	knowFlags(cmd.Root(), known)
	var unknown []string
	for _, setting := range os.Environ() {
		name, _, _ := strings.Cut(setting, "=")
		if strings.HasPrefix(name, EnvPrefix) && !known[name] && !ofKubernetes.MatchString(setting) {
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	for _, name := range unknown {
		log.Warn("this environment variable is not known and does nothing", "name", name, "similar", similar(name, known))
	}
}

// knowFlags adds the variables of all flags of a command and those below it: clients on
// the same machine have theirs in the same environment.
func knowFlags(cmd *cobra.Command, known map[string]bool) {
	add := func(f *pflag.Flag) { known[variableOf(f.Name)] = true }
	cmd.Flags().VisitAll(add)
	cmd.PersistentFlags().VisitAll(add)
	for _, below := range cmd.Commands() {
		knowFlags(below, known)
	}
}

// similar are the known names that begin with the name, or that it begins with.
func similar(name string, known map[string]bool) string {
	var all []string
	for k := range known {
		if strings.HasPrefix(k, name) || strings.HasPrefix(name, k) {
			all = append(all, k)
		}
	}
	slices.Sort(all)
	return strings.Join(all, ", ")
}

// EndpointsVariable stands in for TREENODE_ENDPOINT, since there may be
// several.
const EndpointsVariable = EnvPrefix + "ENDPOINTS"

// TokenVariable holds a token for commands that talk to a cluster.
const TokenVariable = EnvPrefix + "TOKEN"

// Variables of the command's environment.
const (
	ProvidersVariable = EnvPrefix + "PROVIDERS"
	ConsumerVariable  = EnvPrefix + "CONSUMER"
	FenceVariable     = EnvPrefix + "FENCE"
	// OuterVariable lists the consumers of the jobs around a nested job, separated by commas.
	OuterVariable = EnvPrefix + "OUTER_CONSUMERS"
)

// IsJobVariable reports whether a variable was set by "treenode run" to describe a job. Such a variable
// is not a setting for the treenode commands that the job runs.
func IsJobVariable(variable string) bool {
	return variable == ConsumerVariable && os.Getenv(FenceVariable) != ""
}
