// Package dnstest is a name server in memory. It is for tests only.
package dnstest
