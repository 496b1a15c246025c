package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/treenode/treenode/transport/wire"
)

// evacuatedClaims is the number of claims on the drained host. Each has a CPU and an address, and requires a trait.
const evacuatedClaims = 100

// evacuationShape has racks of ten hosts that share a subnet. Its size counts the hosts, of which the first half are full.
var evacuationShape = shape{name: "hosts", class: "VCPU", packed: true, add: func(l *layout, n int) {
	l.last().Aggregates = []string{aggregateUUID(0)}
	for range n / 10 {
		rack := l.add("area", "top", "", 0, "CUSTOM_AREA")
		for range 10 {
			l.add("host", rack, "VCPU", 4, "COMPUTE_NODE")
		}
	}
	l.add("net", "", "", 0, "MISC_SHARES_VIA_AGGREGATE")
	l.last().Aggregates = []string{aggregateUUID(0)}
	l.last().Inventories = map[string]wire.Inventory{"IPV4_ADDRESS": {IDs: "10.0.0.0/16"}}
}}

// An evacuation is one run of "drain --move" on a host of its own.
type evacuation struct {
	name, flags string
	// trait is what the claims require. A third of the other hosts have CUSTOM_FAST, and none has CUSTOM_TAPE.
	trait string
	// outcome is what the command must report for each claim.
	outcome string
}

var evacuations = []evacuation{
	{"dry run", "--dry-run", "CUSTOM_FAST", "moved"},
	{"all move", "", "CUSTOM_FAST", "moved"},
	{"all stay", "", "CUSTOM_TAPE", "stays"},
}

// measureEvacuation prints the duration and the CPU time of each evacuation, at two sizes.
func measureEvacuation(ctx context.Context, w workload) error {
	hosts := cmp.Or(w.providers, 10_000)
	printHeader(fmt.Sprintf("%d claims", evacuatedClaims), "hosts", "ms", "CPU ms")
	for _, size := range []int{hosts / 10, hosts} {
		var failed error
		err := withSite(ctx, w, evacuationShape, size, func(s *site) {
			for i, e := range evacuations {
				if err := e.measure(ctx, s, fmt.Sprint("old-", i)); err != nil {
					failed = errors.Join(failed, fmt.Errorf("%s, among %d hosts: %w", e.name, size, err))
				}
			}
		})
		if err := errors.Join(err, failed); err != nil {
			return err
		}
	}
	return nil
}

// fill adds a host with its claims.
func (e evacuation) fill(ctx context.Context, s *site, host string) error {
	err := s.commit(ctx, createOps([]wire.PopulateProvider{{
		Name: host, Parent: s.area, Traits: []string{"COMPUTE_NODE", e.trait}, Inventories: map[string]wire.Inventory{"VCPU": {Total: evacuatedClaims}},
	}}))
	if err != nil {
		return err
	}
	needs := wire.Group{Resources: map[string]int64{"VCPU": 1, "IPV4_ADDRESS": 1}, Traits: []string{e.trait}}
	_, err = s.client.ClaimFound(ctx, wire.FindClaim{Count: evacuatedClaims, Question: wire.Question{Below: host, Groups: []wire.Group{needs}}})
	return err
}

// measure fills a new host, drains it, and prints a row.
func (e evacuation) measure(ctx context.Context, s *site, host string) error {
	if err := e.fill(ctx, s, host); err != nil {
		return err
	}
	var took time.Duration
	cost, err := s.costOfCall(ctx, feature{run: func(ctx context.Context, s *site) error {
		began := time.Now()
		err := e.drain(ctx, s, host)
		took = time.Since(began)
		return err
	}})
	if err == nil {
		printRow(e.name, s.size, took.Milliseconds(), cost.Milliseconds())
	}
	return err
}

// drain runs the command, and checks what it reports. Its exit code is not 0 if claims stay.
func (e evacuation) drain(ctx context.Context, s *site, host string) error {
	var out bytes.Buffer
	failed := s.command(ctx, "drain "+host+" --move -o json "+e.flags, &out)
	var result struct {
		Moves []struct {
			Outcome string `json:"outcome"`
		} `json:"moves"`
	}
	if err := json.Unmarshal(out.Bytes(), &result); err != nil {
		return errors.Join(failed, err)
	}
	got := 0
	for _, m := range result.Moves {
		if m.Outcome == e.outcome {
			got++
		}
	}
	if got != evacuatedClaims {
		return errors.Join(failed, fmt.Errorf("got the outcome %q for %d claims, want it for %d", e.outcome, got, evacuatedClaims))
	}
	return nil
}
