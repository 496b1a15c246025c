package fsm

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/treenode/treenode/fsm/tree"
)

// applyFrom makes one entry of the commands, each with its origin, and returns their results.
func (j *testLog) applyFrom(origins []*Origin, commands ...[]byte) []Result {
	j.t.Helper()
	j.index++
	results, err := j.m.Apply(j.index, EncodeOrigins(j.at, commands, origins))
	if err != nil {
		j.t.Fatalf("entry %d: %v", j.index, err)
	}
	return results
}

func rejectionCode(r Result) tree.Code {
	if r.Refused == nil {
		return 0
	}
	return r.Refused.Code
}

// logWithUser returns a log in which ann is a stored user, and an origin of hers.
func logWithUser(t *testing.T) (*testLog, Origin) {
	t.Helper()
	j := newTestLog(t, nil)
	j.level(Level)
	j.seedState()
	ann := Origin{User: "ann", Project: "ml", Action: "treenode:consumers:write", Token: tree.TokenHash{7}, Roles: "service,reader"}
	j.mustApply(tree.AddUser{Name: ann.User, Project: ann.Project, Roles: []string{"service", "reader"}, Token: "default", Hash: ann.Token})
	return j, ann
}

// The origins differ in one field each, so an entry must neither merge them nor keep one for the next command.
func TestEachCommandOfAnEntryHasItsOwnCaller(t *testing.T) {
	j, ann := logWithUser(t)
	confined, otherToken, otherRoles, otherProject, otherUser := ann, ann, ann, ann, ann
	confined.Action = tree.WriteOwnClaims
	otherToken.Token = tree.TokenHash{7, 31: 1}
	otherRoles.Roles = "service"
	otherProject.Project = "web"
	otherUser.User = "bob"
	callers := []struct {
		origin *Origin
		want   tree.Code
	}{
		{&ann, 0}, {nil, 0}, {&confined, tree.CodeForbidden}, {&otherToken, tree.CodeTokenRevoked}, {&otherUser, tree.CodeTokenRevoked},
		{&otherRoles, tree.CodeAccountChanged}, {&otherProject, tree.CodeAccountChanged},
	}
	claimWithoutEnd := tree.Claim{Consumers: []tree.ConsumerClaim{claim(200, "spare", "VCPU", 1)}}
	for _, a := range callers {
		alone := j.applyFrom([]*Origin{a.origin}, j.command(claimWithoutEnd))[0]
		equal(t, fmt.Sprintf("the code for %+v alone", a.origin), rejectionCode(alone), a.want)
		for _, b := range callers {
			results := j.applyFrom([]*Origin{a.origin, b.origin, a.origin}, j.command(claimWithoutEnd), j.command(claimWithoutEnd), j.command(claimWithoutEnd))
			got := [3]tree.Code{rejectionCode(results[0]), rejectionCode(results[1]), rejectionCode(results[2])}
			equal(t, fmt.Sprintf("the codes for %+v before and after %+v", a.origin, b.origin), got, [3]tree.Code{a.want, b.want, a.want})
		}
		if a.origin != nil {
			forwarded, err := DecodeOrigin(a.origin.Encode())
			equal(t, "the error of DecodeOrigin", err, nil)
			equal(t, "a forwarded origin", forwarded, *a.origin)
		}
	}
}

func TestRepeatedRequestOfAChangedAccount(t *testing.T) {
	j, ann := logWithUser(t)
	newToken, newRoles, bob := ann, ann, Origin{User: "bob"}
	newToken.Token, newRoles.Roles = tree.TokenHash{8}, "admin"
	done, pending := j.command(tree.CreateTrait{Trait: "CUSTOM_DONE"}), j.command(tree.CreateTrait{Trait: "CUSTOM_PENDING"})
	j.applyFrom([]*Origin{&ann}, done)
	j.mustApply(tree.SetUserToken{User: "ann", Token: "default", Hash: newToken.Token})
	newRoles.Token = newToken.Token
	for _, step := range []struct {
		name     string
		origin   *Origin
		command  []byte
		want     tree.Code
		replayed bool
	}{
		{"an executed request with the new token", &newToken, done, 0, true},
		{"an executed request of another user", &bob, done, tree.CodeRequestIDReused, false},
		{"an executed request without a user", nil, done, tree.CodeRequestIDReused, false},
		{"a request with the old token", &ann, pending, tree.CodeTokenRevoked, false},
		{"that request with other roles", &newRoles, pending, tree.CodeAccountChanged, false},
		{"that request with the new token", &newToken, pending, 0, false},
		{"its repetition", &newToken, pending, 0, true},
	} {
		r := j.applyFrom([]*Origin{step.origin}, step.command)[0]
		equal(t, "the code of "+step.name, rejectionCode(r), step.want)
		equal(t, step.name+" is replayed", r.Replayed, step.replayed)
		if err := j.m.Restore(bytes.NewReader(snapshot(t, j.m.View())), tree.RunInline); err != nil {
			t.Fatal(err)
		}
	}
}
