package server

import (
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/treenode/treenode/cluster/atrest"
	"github.com/treenode/treenode/internal/reloader"
)

// keyManager holds and reloads the keys that encrypt the node's data at rest.
type keyManager struct {
	ring *atrest.Ring
	path string // the key file; empty if the keys came from elsewhere
	log  hclog.Logger

	reloader *reloader.Reloader
	needed   map[atrest.Ref]bool // used only by report
}

// openKeys loads the configured keys. It returns nil if encryption is off.
func openKeys(c Config) (*keyManager, error) {
	initial := c.EncryptionKeys
	if c.EncryptionKeyFile != "" {
		var err error
		if initial, err = atrest.ReadFile(c.EncryptionKeyFile); err != nil {
			return nil, err
		}
	}
	if initial == nil {
		return nil, nil //nolint:nilnil // nothing is encrypted
	}
	k := &keyManager{
		ring: atrest.NewRing(initial), path: c.EncryptionKeyFile, log: c.Logger.Named("keys"), needed: map[atrest.Ref]bool{},
	}
	k.reloader = &reloader.Reloader{Name: "encryption-keys", Read: k.read, Report: k.report}
	return k, k.reloader.Load()
}

// ringOrNil returns the key ring for the node, or nil if encryption is off.
func (k *keyManager) ringOrNil() *atrest.Ring {
	if k == nil {
		return nil
	}
	return k.ring
}

// read returns the keys in the file. Applying them fails if they lack a key that is in use.
func (k *keyManager) read() (reloader.Version, error) {
	next := k.ring.Keys()
	var err error
	if k.path != "" {
		next, err = atrest.ReadFile(k.path)
	}
	apply := func() error {
		if err := k.ring.Replace(next); err != nil {
			return fmt.Errorf("%s: %w", k.path, err)
		}
		return nil
	}
	return reloader.Version{Content: fmt.Append(nil, next.ActiveRef(), next.Refs()), Apply: apply}, err
}

func (k *keyManager) report(reloaded bool, err error) {
	if err != nil {
		k.log.Error("cannot load the changed key file; the previous encryption keys stay in use", "error", err)
	} else if keys := k.ring.Keys(); reloaded {
		k.log.Info("the encryption keys were reloaded", "active", keys.ActiveRef().String(), "keys", len(keys.Refs()))
	}
	k.logUnneeded()
}

// logUnneeded logs each key that has just stopped being needed.
func (k *keyManager) logUnneeded() {
	used, current := k.ring.InUse(), k.ring.Keys()
	for _, ref := range current.Refs() {
		needed := slices.Contains(used, ref) || ref == current.ActiveRef()
		if k.needed[ref] && !needed {
			k.log.Info("no data needs this encryption key any more: it may be removed", "key", ref.String())
		}
		k.needed[ref] = needed
	}
}

var (
	keyActive = prometheus.NewDesc("treenode_encryption_key_active",
		"Whether new entries and snapshots are encrypted with this key.", []string{"key", "fingerprint"}, nil)
	keyInUse = prometheus.NewDesc("treenode_encryption_key_in_use",
		"Whether any data in the data directory needs this key. A key that is neither needed nor active may be removed.", []string{"key", "fingerprint"}, nil)
	plainInUse = prometheus.NewDesc("treenode_encryption_plain_in_use",
		"Whether the data directory contains unencrypted data although the node has encryption keys.", nil, nil)
	keysRejected = prometheus.NewDesc("treenode_encryption_keys_refused",
		"Whether the current key file was rejected.", nil, nil)
)

// Describe implements prometheus.Collector.
func (k *keyManager) Describe(d chan<- *prometheus.Desc) {
	d <- keyActive
	d <- keyInUse
	d <- plainInUse
	d <- keysRejected
}

// Collect implements prometheus.Collector.
func (k *keyManager) Collect(m chan<- prometheus.Metric) {
	gauge := func(d *prometheus.Desc, on bool, labels ...string) {
		v := 0.0
		if on {
			v = 1
		}
		m <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v, labels...)
	}
	used, current := k.ring.InUse(), k.ring.Keys()
	for _, ref := range current.Refs() {
		gauge(keyActive, ref == current.ActiveRef(), ref.Name, ref.ID.String())
		gauge(keyInUse, slices.Contains(used, ref), ref.Name, ref.ID.String())
	}
	gauge(plainInUse, slices.Contains(used, atrest.Ref{}))
	gauge(keysRejected, k.reloader.Failure() != nil)
}
