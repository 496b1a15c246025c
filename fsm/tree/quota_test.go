package tree

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// In the sample the project holds 3 VCPU, 10 DISK_GB and 1 SRIOV_NET_VF.
var limitRejections = []rejectionCase{
	{"of nobody", []Op{SetLimit{"", "VCPU", 1}}, CodeInvalid, "project", 0},
	{"of a long name", []Op{SetLimit{strings.Repeat("p", 256), "VCPU", 1}}, CodeInvalid, "project", 0},
	{"of no text", []Op{SetLimit{"\xff", "VCPU", 1}}, CodeInvalid, "project", 0},
	{"of a name with an end in it", []Op{SetLimit{"p\x00q", "VCPU", 1}}, CodeInvalid, "project", 0},
	{"of what nobody knows", []Op{SetLimit{"p", "CUSTOM_X", 1}}, CodeClassNotFound, "resource_class", 0},
	{"below nothing", []Op{SetLimit{"p", "VCPU", -2}}, CodeInvalid, "amount", 0},
	{"above all numbers", []Op{SetLimit{"p", "VCPU", maxLimitAmount + 1}}, CodeInvalid, "amount", 0},
	{"a class with a limit goes", []Op{SetLimit{"p", "CUSTOM_FREE", 1}, RemoveResourceClass{"CUSTOM_FREE"}}, CodeClassInUse, "name", 1},
	{"one more", []Op{SetLimit{"project", "VCPU", 3}, claimOp(absent, alloc("numa1", "VCPU", 1))}, CodeLimitExceeded, "consumers[0].allocations[0].resources.VCPU", 1},
	{"more for one that has some", []Op{SetLimit{"project", "VCPU", 3}, claimOp(guest, alloc("storage", "DISK_GB", 10), alloc("numa0", "VCPU", 3))},
		CodeLimitExceeded, "consumers[0].allocations[1].resources.VCPU", 1},
	{"more, although another operation gives back later", []Op{SetLimit{"project", "VCPU", 3}, claimOp(absent, alloc("numa1", "VCPU", 1)), Release{[]UUID{testUUID(guest)}}},
		CodeLimitExceeded, "consumers[0].allocations[0].resources.VCPU", 1},
	{"several together", []Op{SetLimit{"project", "VCPU", 5}, Claim{[]ConsumerClaim{consumerClaim(absent, alloc("numa1", "VCPU", 2)), consumerClaim(absent+1, alloc("numa1", "VCPU", 1))}}},
		CodeLimitExceeded, "consumers[0].allocations[0].resources.VCPU", 1},
	{"a consumer of another project comes", []Op{SetLimit{"other", "VCPU", 1},
		Claim{[]ConsumerClaim{{Consumer: testUUID(guest), Project: "other", Allocations: []AllocationOf{alloc("numa0", "VCPU", 2)}}}}},
		CodeLimitExceeded, "consumers[0].allocations[0].resources.VCPU", 1},
	{"of two projects the second has too much", []Op{SetLimit{"other", "VCPU", 1}, SetLimit{"project", "VCPU", 9}, Claim{[]ConsumerClaim{
		consumerClaim(absent, alloc("numa1", "VCPU", 1)),
		{Consumer: testUUID(absent + 1), Project: "other", Allocations: []AllocationOf{alloc("numa1", "VCPU", 2)}},
		consumerClaim(absent+2, alloc("numa1", "VCPU", 1)),
	}}}, CodeLimitExceeded, "consumers[1].allocations[0].resources.VCPU", 2},
}

// A claim that does not increase the project's usage is allowed even above the limit.
func TestLimitsAllowNonIncreasingClaims(t *testing.T) {
	s := mustApply(t, sample(t), SetLimit{"project", "VCPU", 2}, SetLimit{"project", "SRIOV_NET_VF", 3})
	for name, op := range map[string]Op{
		"the same elsewhere":  claimOp(guest, alloc("numa1", "VCPU", 2)),
		"less":                claimOp(guest, alloc("numa0", "VCPU", 1)),
		"another class":       claimOp(absent, alloc("storage", "DISK_GB", 10), alloc("nic", "SRIOV_NET_VF", 2)),
		"one for the other":   Claim{[]ConsumerClaim{consumerClaim(guest), consumerClaim(absent, alloc("numa1", "VCPU", 2))}},
		"between consumers":   Claim{[]ConsumerClaim{consumerClaim(guest, alloc("numa0", "VCPU", 1)), consumerClaim(tunnel, alloc("numa1", "VCPU", 2))}},
		"for another project": Claim{[]ConsumerClaim{{Consumer: testUUID(absent), Project: "other", Allocations: []AllocationOf{alloc("numa1", "VCPU", 8)}}}},
		"into a project without limits": Claim{[]ConsumerClaim{{Consumer: testUUID(guest), Project: "other", Allocations: []AllocationOf{alloc("numa0", "VCPU", 4)}},
			consumerClaim(absent, alloc("numa1", "VCPU", 1))}},
		"a reshape": reshape(reshapeList(newInventories("numa1", inv("VCPU", 8))), consumerClaim(absent, alloc("numa1", "VCPU", 4))),
	} {
		t.Run(name, func(t *testing.T) { mustApply(t, s, op) })
	}
	more := Txn{Preconditions: []Precondition{{Kind: BeyondLimits}}, Ops: []Op{claimOp(absent, alloc("numa1", "VCPU", 8))}}
	b := s.Batch()
	if _, err := b.Apply(now, more, nil); err != nil {
		t.Errorf("a claim beyond limits: %v", err)
	}
	more.Preconditions, more.Ops = nil, []Op{claimOp(absent+1, alloc("numa0", "VCPU", 1))}
	if _, err := b.Apply(now, more, nil); err == nil {
		t.Error("the next claim of the batch is beyond limits, too")
	}
	if next := b.State(); next.Check() != nil || next.LimitsOf("project")[1] != (Limit{"project", "VCPU", 2, 11}) {
		t.Errorf("it led to %v, %v", next.LimitsOf("project"), next.Check())
	}
}

func TestLimitsAreListed(t *testing.T) {
	s := mustApply(t, sample(t), SetLimit{"project", "VCPU", 2}, SetLimit{"b", "VCPU", 0}, SetLimit{"a", "DISK_GB", 7}, SetLimit{"project", "DISK_GB", 90})
	equal(t, "limits", fmt.Sprint(slices.Collect(s.Limits(""))), "[{a DISK_GB 7 0} {b VCPU 0 0} {project DISK_GB 90 10} {project VCPU 2 3}]")
	equal(t, "limits from b on", len(slices.Collect(s.Limits("b"))), 3)
	equal(t, "limits of nobody", len(s.LimitsOf("c")), 0)
	s = mustApply(t, s, SetLimit{"project", "VCPU", NoLimit}, SetLimit{"project", "VCPU", NoLimit}, Release{[]UUID{testUUID(guest)}})
	equal(t, "limits of project", fmt.Sprint(s.LimitsOf("project"), s.NumLimits()), "[{project DISK_GB 90 0}] 3")
	_, _, err := s.Apply(now, Txn{Ops: []Op{SetLimit{"project", "DISK_GB", 20}, claimOp(absent, alloc("storage", "DISK_GB", 30))}}, nil)
	e, _ := err.(*Error) //nolint:errorlint // these errors are never wrapped
	if e == nil || e.Limit == nil || *e.Limit != (BeyondLimit{Project: "project", Class: "DISK_GB", Limit: 20, More: 30}) {
		t.Errorf("refused with %s", describe(err))
	}
}
