package integration

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/treenode/treenode/client"
)

func wantConditions(t *testing.T, what string, got, want map[string]client.Conditions) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s: the conditions differ (-want +got):\n%s", what, diff)
	}
}

func forbidding(class, trait string) map[string]client.Conditions {
	return map[string]client.Conditions{class: {Forbidden: []string{trait}}}
}

func TestMoveClaimsKeepsConditions(t *testing.T) {
	m := newMoveTest(t)
	want := forbidding("VGPU", "CUSTOM_SLOW")
	for n := 1; n <= 2; n++ {
		must(m.c.Claim(t.Context(), client.ConsumerClaim{UUID: consumerOf(n), Allocations: []client.Allocation{
			{Provider: "host", Resources: map[string]int64{"VCPU": 1, "VGPU": 1}, Conditions: want},
		}}))(t)
	}
	must(m.c.EditTree(t.Context(), "host", splitVGPUs, client.MoveClaims(m.move)))(t)
	moved := must(m.c.Consumer(t.Context(), consumerOf(1)))(t).Allocations
	wantConditions(t, "the host", moved[0].Conditions, nil)
	wantConditions(t, "its child", moved[1].Conditions, want)

	shrink := func(tree *client.Tree) error { return tree.SetInventory("gpu0", vgpus(1)) }
	must(m.c.EditTree(t.Context(), "host", shrink, client.MoveClaims(func(_ *client.Tree, consumers []client.Consumer) error {
		consumers[0].Allocations[1].Conditions["VGPU"].Forbidden[0] = "CUSTOM_OLD"
		return nil
	})))(t)
	edited := must(m.c.Consumer(t.Context(), consumerOf(1)))(t).Allocations
	wantConditions(t, "after an edit of only the conditions", edited[1].Conditions, forbidding("VGPU", "CUSTOM_OLD"))
}

func TestMirrorFollowsConditions(t *testing.T) {
	inMirrorTest(t, func(m *mirrorTest) {
		claim := func(conditions map[string]client.Conditions) {
			m.index(m.writer.Claim(m.Context(), client.ConsumerClaim{UUID: job1, Allocations: []client.Allocation{
				{Provider: "a", Resources: map[string]int64{"VCPU": 1}, Conditions: conditions},
			}}))
		}
		claim(forbidding("VCPU", "CUSTOM_FIRST"))
		mirror := client.NewMirrorOf(m.reader, client.MirrorOptions{Consumers: true})
		go mirror.Run(m.Context()) //nolint:errcheck // it ends with the test
		mirrored := func() map[string]client.Conditions {
			synctest.Wait()
			consumer, _ := mirror.Consumer(job1)
			return consumer.Allocations[0].Conditions
		}
		wantConditions(m.T, "at the start", mirrored(), forbidding("VCPU", "CUSTOM_FIRST"))
		claim(forbidding("VCPU", "CUSTOM_SECOND"))
		wantConditions(m.T, "after a change", mirrored(), forbidding("VCPU", "CUSTOM_SECOND"))
	})
}

func TestHoldKeepsItsConditionsAfterARestore(t *testing.T) {
	holding(t, func(t *testing.T, r *renewing, c *client.Client) {
		find := gpus(1)
		find.Question.Groups[0].Forbidden = []string{"HW_CPU_X86_AVX2"}
		h := holdUntilCleanup(t, c, find, client.HoldOptions{Fenced: true, Persistent: true})
		admin := r.restore(t, h)
		time.Sleep(11 * time.Second) // the first renewal finds no claim
		claim := must(admin.Consumer(t.Context(), h.Chosen().Consumer))(t)
		wantConditions(t, "the new claim", claim.Allocations[0].Conditions, forbidding("PGPU", "HW_CPU_X86_AVX2"))
	})
}
