package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/treenode/treenode/scripts/stage"
)

// The objects that the scenario creates: a host with a NUMA node that has FPGAs, a spare host, an
// aggregate, and consumers of a project.
const (
	host      = "11111111-1111-4111-8111-111111111111"
	numa      = "22222222-2222-4222-8222-222222222222"
	spare     = "33333333-3333-4333-8333-333333333333"
	aggregate = "44444444-4444-4444-8444-444444444444"
	server    = "55555555-5555-4555-8555-555555555555"
	volume    = "66666666-6666-4666-8666-666666666666"
	project   = "77777777-7777-4777-8777-777777777777"
	user      = "88888888-8888-4888-8888-888888888888"
)

// cliScenario is the sequence of CLI commands.
type cliScenario struct {
	*cli
	nodes *stage.Cluster
}

func runCLI(ctx context.Context, c commands, nodes *stage.Cluster) (string, error) {
	cli := &cli{ctx: ctx, command: c.openstack, interactive: term.IsTerminal(int(os.Stderr.Fd())), covered: map[string]bool{}}
	plugin, err := cli.plugin()
	if err != nil {
		return "", err
	}
	s := &cliScenario{cli: cli, nodes: nodes}
	if err := s.runAll(); err != nil {
		return "", err
	}
	if missing := cli.uncovered(plugin); len(missing) > 0 {
		return "", fmt.Errorf("commands of the plugin that were not run: %s", strings.Join(missing, ", "))
	}
	return fmt.Sprintf("%d commands, all %d of the plugin among them", cli.count, len(plugin)), nil
}

func (s *cliScenario) runAll() error {
	victim, survivor, err := pickVictim(s.ctx, s.nodes)
	if err != nil {
		return err
	}
	s.version, s.endpoint = "1.39", s.nodes.Endpoint(survivor)+"/placement"
	s.classesAndTraits()
	s.providers()
	s.inventories()

	// The leader dies during or just before a command; the commands must keep working.
	killed := make(chan error, 1)
	go func() { killed <- s.nodes.Kill(victim) }()
	s.traitsAndAggregates()
	s.searches()
	s.allocations()
	if err := errors.Join(s.err, <-killed); err != nil {
		return err
	}
	if err := s.nodes.Start(victim); err != nil { // fails if the node is still running
		return err
	}
	s.endpoint = s.nodes.Endpoint(survivor)
	s.oldMicroversions()
	if err := s.nodes.WaitHealthy(s.ctx, stage.WaitTimeout); err != nil {
		return err
	}
	newLeader, err := s.nodes.Leader(s.ctx)
	if err != nil {
		return err
	}
	s.endpoint = s.nodes.Endpoint(newLeader)
	s.deletions()
	return s.err
}

func (s *cliScenario) classesAndTraits() {
	s.do("resource class create", "CUSTOM_FPGA")
	s.expectError([]string{"CUSTOM_FPGA", "already exists", "409"}, "resource class create", "CUSTOM_FPGA")
	s.do("resource class set", "CUSTOM_FPGA")
	s.expectRows("class", []row{s.show("resource class show", "CUSTOM_FPGA")}, []string{"name"}, []any{"CUSTOM_FPGA"})
	classes := s.list("resource class list")
	if s.err == nil && !slices.ContainsFunc(classes, func(r row) bool { return r["name"] == "CUSTOM_FPGA" }) {
		s.fail("CUSTOM_FPGA is not among %d classes", len(classes))
	}
	s.do("trait create", "CUSTOM_FAST")
	s.do("trait create", "CUSTOM_FAST")
	s.expectRows("trait", []row{s.show("trait show", "CUSTOM_FAST")}, []string{"name"}, []any{"CUSTOM_FAST"})
	s.expectError([]string{"CUSTOM_SLOW", "404"}, "trait show", "CUSTOM_SLOW")
	s.expectRows("custom traits", s.list("trait list", "--name", "startswith:CUSTOM_"), []string{"name"}, []any{"CUSTOM_FAST"})
}

func (s *cliScenario) providers() {
	columns := []string{"uuid", "name", "root_provider_uuid", "parent_provider_uuid"}
	s.expectRows("a root", []row{s.show("resource provider create", "host", "--uuid", host)}, columns, []any{host, "host", host, nil})
	s.expectRows("a child", []row{s.show("resource provider create", "numa", "--uuid", numa, "--parent-provider", host)},
		columns, []any{numa, "numa", host, host})
	s.expectError([]string{"Conflicting resource provider name: host already exists", "409"}, "resource provider create", "host")
	s.show("resource provider create", "another", "--uuid", spare)
	s.expectRows("renamed", []row{s.show("resource provider set", spare, "--name", "spare")}, columns, []any{spare, "spare", spare, nil})
	s.expectRows("shown", []row{s.show("resource provider show", numa, "--allocations")},
		append(columns, "allocations"), []any{numa, "numa", host, host, map[string]any{}})
	s.expectError([]string{"No resource provider with uuid " + user, "404"}, "resource provider show", user)
	s.expectRows("listed", s.list("resource provider list"), columns,
		[]any{host, "host", host, nil}, []any{numa, "numa", host, host}, []any{spare, "spare", spare, nil})
	s.expectRows("by name", s.list("resource provider list", "--name", "spare", "--uuid", spare), columns, []any{spare, "spare", spare, nil})
}

func (s *cliScenario) inventories() {
	main := []string{"resource_class", "total", "reserved", "step_size", "allocation_ratio"}
	s.expectRows("set", s.list("resource provider inventory set", host, "--resource", "VCPU=16", "--resource", "VCPU:allocation_ratio=2",
		"--resource", "MEMORY_MB=4096", "--resource", "MEMORY_MB:step_size=64", "--resource", "DISK_GB=100"),
		main, []any{"VCPU", 16, 0, 1, 2}, []any{"MEMORY_MB", 4096, 0, 64, 1}, []any{"DISK_GB", 100, 0, 1, 1})
	s.list("resource provider inventory set", numa, "--resource", "CUSTOM_FPGA=4")
	s.expectRows("class set", []row{s.show("resource provider inventory class set", numa, "CUSTOM_FPGA", "--total", "4", "--max_unit", "2", "--reserved", "1")},
		[]string{"total", "max_unit", "reserved"}, []any{4, 2, 1})
	s.expectRows("show", []row{s.show("resource provider inventory show", numa, "CUSTOM_FPGA")},
		[]string{"total", "max_unit", "reserved", "used"}, []any{4, 2, 1, 0})
	s.expectRows("what an amendment would be", s.list("resource provider inventory set", host, "--amend", "--dry-run", "--resource", "DISK_GB:reserved=10"),
		main, []any{"VCPU", 16, 0, 1, 2}, []any{"MEMORY_MB", 4096, 0, 64, 1}, []any{"DISK_GB", 100, 10, 1, 1})
	s.expectError([]string{"No such resource class CUSTOM_GPU", "400"}, "resource provider inventory set", host, "--resource", "CUSTOM_GPU=1")
	s.do("resource provider inventory delete", host, "--resource-class", "DISK_GB")
	s.expectRows("list", s.list("resource provider inventory list", host), append(main, "used"),
		[]any{"VCPU", 16, 0, 1, 2, 0}, []any{"MEMORY_MB", 4096, 0, 64, 1, 0})
}

func (s *cliScenario) traitsAndAggregates() {
	s.expectRows("aggregates", s.list("resource provider aggregate set", host, "--aggregate", aggregate, "--generation", "2"), []string{"uuid"}, []any{aggregate})
	s.expectError([]string{"409"}, "resource provider aggregate set", host, "--aggregate", user, "--generation", "2")
	s.expectRows("aggregates", s.list("resource provider aggregate list", host), []string{"uuid"}, []any{aggregate})
	s.expectRows("inventories of an aggregate", s.list("resource provider inventory set", aggregate, "--aggregate", "--amend", "--resource", "VCPU:reserved=2"),
		[]string{"resource_provider", "resource_class", "reserved"}, []any{host, "VCPU", 2}, []any{host, "MEMORY_MB", 0})
	s.expectRows("traits", s.list("resource provider trait set", numa, "--trait", "CUSTOM_FAST", "--trait", "HW_CPU_X86_AVX"),
		[]string{"name"}, []any{"CUSTOM_FAST"}, []any{"HW_CPU_X86_AVX"})
	s.expectRows("traits", s.list("resource provider trait list", numa), []string{"name"}, []any{"CUSTOM_FAST"}, []any{"HW_CPU_X86_AVX"})
	s.expectRows("traits in use", s.list("trait list", "--associated"), []string{"name"}, []any{"CUSTOM_FAST"}, []any{"HW_CPU_X86_AVX"})
}

func (s *cliScenario) searches() {
	s.expectRows("providers with traits", s.list("resource provider list", "--in-tree", host, "--required", "CUSTOM_FAST,HW_CPU_X86_SSE",
		"--forbidden", "HW_CPU_X86_SSE"), []string{"uuid"}, []any{numa})
	s.expectRows("providers with free capacity", s.list("resource provider list", "--member-of", aggregate, "--resource", "VCPU=16"), []string{"uuid"}, []any{host})
	columns := []string{"#", "allocation", "resource provider", "traits"}
	s.expectRows("candidates", s.list("allocation candidate list", "--resource", "VCPU=2", "--resource", "CUSTOM_FPGA=1", "--required", "CUSTOM_FAST", "--limit", "5"),
		columns, []any{1, "VCPU=2", host, ""}, []any{1, "CUSTOM_FPGA=1", numa, "HW_CPU_X86_AVX,CUSTOM_FAST"})
	s.expectRows("candidates of groups", s.list("allocation candidate list", "--group", "1", "--resource", "VCPU=2", "--member-of", aggregate,
		"--group", "2", "--resource", "CUSTOM_FPGA=2", "--forbidden", "HW_CPU_X86_SSE", "--group-policy", "isolate"),
		columns[1:3], []any{"VCPU=2", host}, []any{"CUSTOM_FPGA=2", numa})
	s.expectRows("no candidates", s.list("allocation candidate list", "--resource", "CUSTOM_FPGA=4"), columns)
}

func (s *cliScenario) allocations() {
	claim := []string{"--project-id", project, "--user-id", user, "--consumer-type", "INSTANCE"}
	columns := []string{"resource_provider", "resources", "project_id", "user_id", "consumer_type"}
	onHost := []any{host, map[string]any{"VCPU": 2, "MEMORY_MB": 256}, project, user, "INSTANCE"}
	onNUMA := []any{numa, map[string]any{"CUSTOM_FPGA": 1}, project, user, "INSTANCE"}
	s.expectRows("claim", s.list("resource provider allocation set", append(claim, server,
		"--allocation", "rp="+host+",VCPU=2,MEMORY_MB=256", "--allocation", "rp="+numa+",CUSTOM_FPGA=1")...), columns, onHost, onNUMA)
	s.expectError([]string{"Unable to allocate inventory", "409"}, "resource provider allocation set", append(claim, volume,
		"--allocation", "rp="+host+",VCPU=27")...)
	s.expectRows("allocations after a rejection", s.list("resource provider allocation show", volume), columns)
	s.list("resource provider allocation set", append(claim, volume, "--allocation", "rp="+host+",VCPU=1")...)
	s.expectRows("shown", s.list("resource provider allocation show", server), columns, onHost, onNUMA)
	s.expectRows("of the provider", []row{s.show("resource provider show", numa, "--allocations")}, []string{"allocations"},
		[]any{map[string]any{server: map[string]any{"resources": map[string]any{"CUSTOM_FPGA": 1}, "consumer_generation": 1}}})
	s.expectRows("usage of the provider", s.list("resource provider usage show", host), []string{"resource_class", "usage"}, []any{"VCPU", 3}, []any{"MEMORY_MB", 256})
	s.expectError([]string{"Resource provider has allocations", "409"}, "resource provider delete", numa)
	s.expectError([]string{"in use", "409"}, "resource provider inventory delete", numa)
	s.expectRows("unset", s.list("resource provider allocation unset", server, "--provider", numa), columns, onHost)
	s.expectRows("unset", s.list("resource provider allocation unset", server, "--resource-class", "MEMORY_MB"), columns,
		[]any{host, map[string]any{"VCPU": 2}, project, user, "INSTANCE"})
}

// oldMicroversions repeats some commands with older microversions.
func (s *cliScenario) oldMicroversions() {
	s.version = "1.37"
	s.expectRows("usage of the project", s.list("resource usage show", project, "--user-id", user), []string{"resource_class", "usage"}, []any{"VCPU", 3})
	s.version = "1.0"
	s.expectRows("created at 1.0", []row{s.show("resource provider create", "old", "--uuid", aggregate)}, []string{"uuid", "name", "generation"}, []any{aggregate, "old", 0})
	s.expectRows("shown at 1.0", s.list("resource provider allocation show", volume), []string{"resource_provider", "resources"}, []any{host, map[string]any{"VCPU": 1}})
	s.do("resource provider delete", aggregate)
	s.version = "1.39"
}

func (s *cliScenario) deletions() {
	s.do("resource provider allocation delete", server)
	s.expectError([]string{"No allocations for consumer", "404"}, "resource provider allocation delete", server)
	s.do("resource provider allocation delete", volume)
	s.expectError([]string{"Unable to delete parent resource provider", "409"}, "resource provider delete", host)
	s.expectError([]string{"in use", "409"}, "trait delete", "CUSTOM_FAST")
	s.do("resource provider trait delete", numa)
	s.do("trait delete", "CUSTOM_FAST")
	s.do("resource provider inventory delete", numa)
	s.do("resource class delete", "CUSTOM_FPGA")
	for _, provider := range []string{numa, host, spare} {
		s.do("resource provider delete", provider)
	}
	s.expectRows("what is left", s.list("resource provider list"), []string{"uuid"})
}
