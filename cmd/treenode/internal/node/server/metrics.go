package server

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/treenode/treenode/cmd/treenode/internal/node/autobackup"
	"github.com/treenode/treenode/cmd/treenode/internal/node/notify"
	"github.com/treenode/treenode/transport/monitoring"
	"github.com/treenode/treenode/transport/policy"
)

// newMetrics creates the process's metrics. They must exist before the node, which
// reports its events to them; see monitoring.Metrics.Watch.
func newMetrics(version string, k *keyManager, p *policy.Policy, backups *autobackup.Keeper, notifier *notify.Notifier, files *reloadedFiles) (*monitoring.Metrics, error) {
	registry := prometheus.NewRegistry()
	m, err := monitoring.NewMetrics(registry, nil)
	if err != nil {
		return nil, err
	}
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if k != nil {
		registry.MustRegister(k)
	}
	if backups != nil {
		registry.MustRegister(backups)
	}
	if notifier != nil {
		registry.MustRegister(notifier)
	}
	registry.MustRegister(policyRejectedGauge(p), files)
	m.Build(version)
	return m, nil
}
