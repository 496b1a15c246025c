package notify

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/treenode/treenode/transport/wire"
)

// state reports whether the node is meant to have a webhook, and the reason if the webhook does not work.
func (n *Notifier) state() (configured bool, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.address != "" {
		return true, n.postErr
	}
	err = n.reloader.Failure()
	return err != nil, err
}

// Status returns nil if the node has no webhook. It waits for neither the disk nor the receiver.
func (n *Notifier) Status() *wire.Webhook {
	switch configured, err := n.state(); {
	case !configured:
		return nil
	case err != nil:
		return &wire.Webhook{Error: err.Error()}
	}
	return &wire.Webhook{}
}

var failingMetric = prometheus.NewDesc("treenode_webhook_failing",
	"Whether this node has no valid address for the webhook, or its last message was not accepted in time.", nil, nil)

// Describe implements prometheus.Collector.
func (n *Notifier) Describe(d chan<- *prometheus.Desc) { d <- failingMetric }

// Collect implements prometheus.Collector.
func (n *Notifier) Collect(m chan<- prometheus.Metric) {
	configured, err := n.state()
	if !configured {
		return
	}
	var failing float64
	if err != nil {
		failing = 1
	}
	m <- prometheus.MustNewConstMetric(failingMetric, prometheus.GaugeValue, failing)
}
