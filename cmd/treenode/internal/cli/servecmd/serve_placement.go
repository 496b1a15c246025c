package servecmd

import (
	"net/url"

	"github.com/spf13/pflag"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/cmd/treenode/internal/node/server"
	"github.com/treenode/treenode/fsm/candidates"
	"github.com/treenode/treenode/internal/redact"
	"github.com/treenode/treenode/transport/policy"
)

// placementFlags holds the Placement API flags of serve.
type placementFlags struct {
	policyMode, policyFile     string
	policyDirs                 []string
	origins                    []string
	project, user              string
	order, prefer              string
	random, metricsForAll      bool
	maxGenerated, compressFrom int
	maxSearches                int
}

func (p *placementFlags) add(f *pflag.FlagSet) {
	f.StringVar(&p.policyMode, "policy-mode", "secure", "authorization policy for both APIs: secure, legacy or open")
	f.BoolVar(&p.metricsForAll, "metrics-for-all", false, "serve /metrics to everyone, without authentication")
	f.StringVar(&p.policyFile, "policy-file", "", "YAML file with oslo.policy rules that override those of the mode; reloaded "+
		"when it changes")
	f.StringSliceVar(&p.policyDirs, "policy-dir", nil, "directories with more policy files, comma-separated; later files "+
		"override earlier ones (default: policy.d next to --policy-file, if it exists)")
	f.StringSliceVar(&p.origins, "cors-origin", nil, "origins allowed to make cross-origin requests, comma-separated")
	f.StringVar(&p.project, "incomplete-project", "", "project for claims made with Placement microversions below 1.8 (default: "+
		"the zero UUID)")
	f.StringVar(&p.user, "incomplete-user", "", "user for claims made with Placement microversions below 1.8 (default: the zero UUID)")
	f.BoolVar(&p.random, "candidates-random", false, "shuffle allocation candidates before applying a request's limit")
	f.IntVar(&p.maxGenerated, "candidates-max", 0, "maximum allocation candidates to generate per request; 0 for no limit")
	f.IntVar(&p.maxSearches, "searches-max", 0, "maximum concurrent searches, each for the Placement API and /v1; further ones "+
		"wait 2 s, then get 503 (default: twice the number of CPUs)")
	f.StringVar(&p.order, "candidates-order", "depth-first", "depth-first: all candidates of a tree, then the next tree's; breadth-first: trees take turns")
	f.StringVar(&p.prefer, "candidates-prefer", "", "return the best allocation candidates first, one per tree: pack (fullest "+
		"afterwards) or spread (emptiest); overrides --candidates-order and --candidates-random")
	f.IntVar(&p.compressFrom, "compress-from", 0, "gzip Placement responses of at least this many bytes; 0 for never")
}

// apply validates the flags and stores them in c. The default policy depends on authMode.
func (p *placementFlags) apply(c *server.Config, authMode string) error {
	load := policy.Load
	if authMode == authKeystone {
		load = policy.LoadForKeystone
	}
	rules, err := load(policy.Mode(p.policyMode), policy.Files{File: p.policyFile, Dirs: p.policyDirs})
	if err != nil {
		return cmdutil.Usagef("%w", err)
	}
	for _, origin := range p.origins {
		if u, err := url.Parse(origin); origin != "*" && (err != nil || u.Scheme == "" || u.Host == "" || u.Path != "") {
			return cmdutil.SettingErrorf("cors-origin", "%q is not scheme://host[:port]", redact.URL(origin))
		}
	}
	if p.maxSearches < 0 {
		return cmdutil.SettingErrorf("searches-max", "%d must not be negative", p.maxSearches)
	}
	c.SearchesMax = p.maxSearches
	if p.maxGenerated < 0 {
		return cmdutil.SettingErrorf("candidates-max", "%d must not be negative", p.maxGenerated)
	}
	if p.compressFrom < 0 {
		return cmdutil.SettingErrorf("compress-from", "%d must not be negative", p.compressFrom)
	}
	c.CompressFrom = p.compressFrom
	c.Candidates = candidates.Options{MaxGenerated: p.maxGenerated, Random: p.random}
	switch p.order {
	case "depth-first":
	case "breadth-first":
		c.Candidates.Order = candidates.BreadthFirst
	default:
		return cmdutil.SettingErrorf("candidates-order", "%q is not one of depth-first, breadth-first", p.order)
	}
	switch p.prefer {
	case "":
	case "pack":
		c.Candidates.Prefer = candidates.Pack
	case "spread":
		c.Candidates.Prefer = candidates.Spread
	default:
		return cmdutil.SettingErrorf("candidates-prefer", "%q is not one of pack, spread", p.prefer)
	}
	c.Policy = rules
	c.CORSOrigins = p.origins
	c.MetricsForAll = p.metricsForAll
	c.IncompleteProject = p.project
	c.IncompleteUser = p.user
	return nil
}
