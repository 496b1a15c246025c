package server

import (
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/treenode/treenode/transport/policy"
)

// logPolicy logs the rules that will not work as their author expects, and makes each reload of p log its result.
func logPolicy(p *policy.Policy, log hclog.Logger) {
	warnAboutRules(p, log)
	if p.Reloader() == nil {
		return
	}
	p.Reloader().Report = func(reloaded bool, err error) {
		if err != nil {
			log.Error("cannot load the changed policy files; the previous rules stay in effect", "error", err)
		} else if reloaded {
			log.Info("the policy files were reloaded")
			warnAboutRules(p, log)
		}
	}
}

func warnAboutRules(p *policy.Policy, log hclog.Logger) {
	if unknown := p.Unknown(); len(unknown) > 0 {
		log.Warn("the policy file defines rules that are never used", "rules", unknown)
	}
	if undefined := p.Undefined(); len(undefined) > 0 {
		log.Warn("the policy file refers to undefined rules; requests that depend on them are denied", "rules", undefined)
	}
}

// policyRejectedGauge returns a gauge that is 1 while the current policy files are
// rejected.
func policyRejectedGauge(p *policy.Policy) prometheus.Collector {
	return prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "treenode_policy_refused",
		Help: "Whether the current policy files were rejected, so that the previous rules are still in effect.",
	}, func() float64 {
		if p.ReloadFailure() != "" {
			return 1
		}
		return 0
	})
}
