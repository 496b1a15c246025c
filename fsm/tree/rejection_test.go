package tree

import "testing"

// rejectionCase is a list of operations that must be rejected on the sample state.
type rejectionCase struct {
	name  string
	ops   []Op
	code  Code
	field string
	op    int // index of the rejected operation
}

// TestRejections runs the rejection tables of all test files and checks that they cover every code.
func TestRejections(t *testing.T) {
	met := map[Code]bool{
		CodeConflict:     true,                                                    // precondition_test.go
		CodeForbidden:    true,                                                    // confine_test.go
		CodeFault:        true,                                                    // fault_test.go
		CodeUserNotFound: true, CodeUserExists: true, CodeLastAdministrator: true, // user_test.go
		CodeTokenRevoked: true, CodeAccountChanged: true, // people_test.go
		CodeCanceled: true, CodeTooManyJobs: true, // job_test.go
		CodePoolsClosed: true, // idclosed_test.go
		// Package fsm returns these.
		CodeRequestIDReused: true, CodeRequestIDExpired: true, CodeRequestIDInFuture: true, CodeGivenUp: true,
	}
	tables := []struct {
		noun  string
		lines []rejectionCase
	}{
		{"provider", providerRejections},
		{"inventory", inventoryRejections},
		{"trait", traitRejections},
		{"aggregate", aggregateRejections},
		{"device", deviceRejections},
		{"consumer", consumerRejections},
		{"reshape", reshapeRejections},
		{"populate", populateRejections},
		{"vocabulary", vocabularyRejections},
		{"generations", generationRejections},
		{"cordon", cordonRejections},
		{"hold", holdRejections},
		{"limit", limitRejections},
	}
	ran, lines := 0, 0
	for _, table := range tables {
		lines += len(table.lines)
		t.Run(table.noun, func(t *testing.T) {
			for _, r := range table.lines {
				t.Run(r.name, func(t *testing.T) {
					ran++
					e := mustReject(t, sample(t), r.ops...)
					met[e.Code] = true
					if e.Code != r.code || e.Field != r.field || e.Op != r.op {
						t.Errorf("refused with %s\nwant %v op=%d field=%s", describe(e), r.code, r.op, r.field)
					}
				})
			}
		})
	}
	if ran < lines { // -run chose some of them
		return
	}
	for _, code := range Codes() {
		if !met[code] {
			t.Errorf("no table meets %v", code)
		}
	}
}

func TestApplyNeedsAnOperation(t *testing.T) {
	e := mustReject(t, sample(t))
	if e.Code != CodeInvalid || e.Field != "ops" || e.Op != -1 {
		t.Errorf("refused with %s", describe(e))
	}
}

func TestCodes(t *testing.T) {
	seen := map[string]bool{}
	for _, c := range Codes() {
		if seen[c.String()] {
			t.Errorf("two codes are named %v", c)
		}
		seen[c.String()] = true
	}
	equal(t, "an unknown code", Code(999).String(), "code_999")
	equal(t, "code zero", Code(0).String(), "code_0")
	equal(t, "codes", len(seen), 37)
}
