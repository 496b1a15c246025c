// Package cloud runs an OpenStack control plane on loopback: Keystone, Glance, and Nova with fake
// hypervisors. Its Placement service is three treenode nodes behind haproxy, which terminates TLS. The
// package performs typical operator actions, and compares every Nova server with its allocation after
// each step.
//
// haproxy's configuration is the example from docs/operating/load-balancer.md, so this also tests that example.
// The commands that repair Nova's claims after a restore come from docs/operating/backup.md.
//
// Known limits: Neutron is a stub and servers have no network; all services and the administrator share
// one user; MariaDB and RabbitMQ are single processes.
package cloud
