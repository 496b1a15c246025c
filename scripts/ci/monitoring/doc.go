// Package monitoring checks the Prometheus and Grafana files in docs/monitoring: every query is valid
// PromQL, uses only metrics and labels that treenode has, and every alert is tested and described.
//
// It is a separate module because the product must not depend on Prometheus' parser. promtool tests
// that the alerts fire when they should, using docs/monitoring/alerts_test.yml.
package monitoring
