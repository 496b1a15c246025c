// Command openstack runs OpenStack clients against a cluster of three
// processes, checks their results, and kills the leader with -9 midway:
//
//   - cli: every command of the openstack CLI's Placement plugin. It fails if
//     the installed plugin has a command that was not run.
//   - nova: Nova's report client, the code that talks to Placement: reports,
//     aggregates, candidates, claims, a reshape and moves.
//   - cloud: Keystone, Glance and Nova with fake hypervisors, creating, moving
//     and deleting servers, and repairing their claims after a restore; see
//     package cloud. It needs 4 GiB of memory.
//
// Name one or more scenarios:
//
//	apt-get install -y --no-install-recommends python3-openstackclient python3-osc-placement python3-nova
//	go run ./scripts/ci/openstack cli nova
//
// The packages for cloud are listed in .ci/run (cloud_packages). It also
// downloads and unpacks packages that would start services if installed.
//
// At the end the nodes' digests must be equal. Exit codes: 1 if a check
// failed, 2 for a usage error, 3 if a client is not installed.
//
// Known limits: each CLI command takes one or two seconds, so cli takes about
// two minutes. cli and nova use the legacy policy, because Nova's token lacks
// the service role that reshapes need in secure mode.
package main
