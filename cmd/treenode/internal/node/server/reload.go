package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/treenode/treenode/internal/reloader"
	"github.com/treenode/treenode/transport/certs"
	"github.com/treenode/treenode/transport/wire"
)

// A change takes effect within two intervals.
const (
	filePollInterval  = time.Second
	tokenPollInterval = 400 * time.Millisecond // a revocation must take effect within a second
	keyPollInterval   = 2 * time.Second        // each poll also finds out which keys the data needs
)

// reloadedFiles has all the files that a node follows, and reports their problems.
type reloadedFiles struct {
	all       []polledFile
	peerCerts *certs.Peer // nil without TLS
}

type polledFile struct {
	*reloader.Reloader
	interval time.Duration
}

func newReloadedFiles(c Config, apiCerts *certs.API, peerCerts *certs.Peer, keys *keyManager) *reloadedFiles {
	files := &reloadedFiles{peerCerts: peerCerts}
	add := func(r *reloader.Reloader, interval time.Duration) {
		if r != nil {
			files.all = append(files.all, polledFile{r, interval})
		}
	}
	add(c.TokensReloader, tokenPollInterval)
	add(c.ClientCertsReloader, tokenPollInterval)
	add(c.Policy.Reloader(), filePollInterval)
	add(c.FlavorsReloader, filePollInterval)
	if apiCerts != nil {
		add(apiCerts.Reloader(), filePollInterval)
	}
	if peerCerts != nil {
		add(peerCerts.Reloader(), filePollInterval)
	}
	if keys != nil {
		add(keys.reloader, keyPollInterval)
	}
	if c.notifier != nil {
		add(c.notifier.Reloader(), filePollInterval)
	}
	return files
}

// watch starts polling the files until ctx is done. If interval is not 0, it replaces their own intervals.
func (files *reloadedFiles) watch(ctx context.Context, interval time.Duration) {
	for _, f := range files.all {
		go f.Watch(ctx, cmp.Or(interval, f.interval))
	}
}

// problems returns the value of wire.Cluster.FileProblems.
func (files *reloadedFiles) problems() (all []wire.FileProblem) {
	for _, f := range files.all {
		if err := f.Failure(); err != nil {
			code := wire.FileReloadFailed
			if errors.Is(err, reloader.ErrDeleted) {
				code = wire.FileDeleted
			}
			all = append(all, wire.FileProblem{Config: f.Name, Code: code, Message: fmt.Sprintf("%.2000s", err)})
		}
	}
	if p := files.peerCerts; p != nil {
		if message := p.IgnoredCRL(); message != "" {
			all = append(all, wire.FileProblem{Config: p.Reloader().Name, Code: wire.FileCRLIgnored, Message: message})
		}
	}
	return all
}

var reloadSuccessful = prometheus.NewDesc("treenode_config_last_reload_successful",
	"Whether the last reload of these files succeeded. If not, the node still uses their previous content.", []string{"config"}, nil)

// Describe implements prometheus.Collector.
func (files *reloadedFiles) Describe(d chan<- *prometheus.Desc) { d <- reloadSuccessful }

// Collect implements prometheus.Collector.
func (files *reloadedFiles) Collect(m chan<- prometheus.Metric) {
	for _, f := range files.all {
		var successful float64
		if f.Failure() == nil {
			successful = 1
		}
		m <- prometheus.MustNewConstMetric(reloadSuccessful, prometheus.GaugeValue, successful, f.Name)
	}
}
