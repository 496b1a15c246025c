package order

import (
	"reflect"
	"strconv"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/container"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/order/ordertest"
	"github.com/treenode/treenode/cmd/treenode/internal/jobs/projectcopy"
	"github.com/treenode/treenode/internal/jobfield"
	"github.com/treenode/treenode/transport/wire"
)

func TestRetryKeepsEveryField(t *testing.T) {
	old := ordertest.Filled[Description]()
	old.Job.ID, old.Job.Log = "0000000a", []byte("/0000000a.log")
	old.Job.Part = 3
	old.After = "0000000b,prepare"
	got := old.Retry(map[string]string{"0000000a": "1111111a", "0000000b": "1111111b"}, "pending")

	want := ordertest.Filled[Description]()
	want.Job.ID, want.Job.Log = "1111111a", []byte("/1111111a.log")
	want.After, want.AfterFile = "1111111b,prepare", "pending"
	want.RetryOf, want.Request.Ticket = "0000000a", ""
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestRecordSetsEveryField(t *testing.T) {
	d := ordertest.Filled[Description]()
	for field, value := range reflect.ValueOf(d.Record()).Fields() {
		if value.IsZero() {
			t.Errorf("got a record without %s, want the value from the description", field.Name)
		}
	}
}

func TestEveryFieldHasAFixedKey(t *testing.T) {
	for _, described := range []reflect.Type{reflect.TypeFor[Description](), reflect.TypeFor[Job]()} {
		for field := range described.Fields() {
			if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); key == "" || key == "-" || !field.IsExported() {
				t.Errorf("%v.%s: got the JSON key %q, want an exported field with a key of its own", described, field.Name, key)
			}
		}
	}
}

func TestNextPartKeepsEveryFieldButItsPlaceAndPredecessors(t *testing.T) {
	old, want := ordertest.Filled[Description](), ordertest.Filled[Description]()
	want.Job.Part, want.Job.Copy.Continues = 2, old.Job.ID
	want.Request.Ticket, want.After, want.AfterFile = "", "", ""
	if got := old.NextPart(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// The waiter and the store must agree on the last part, or the job would wait for a part that nobody starts.
func TestRecordAndWaiterAgreeOnTheParts(t *testing.T) {
	for part, want := range map[int]bool{1: true, 2: true, 3: false} {
		d := Description{Requeue: 2, Job: Job{Part: part}}
		fields := wire.JobFields{strconv.Itoa(jobfield.Part): strconv.Itoa(part), strconv.Itoa(jobfield.MaxParts): "3"}
		record := d.Record()
		changed := record
		SetField(&changed, jobfield.Interrupted, "1") // this must not change the original
		if d.HasPartsLeft() != want || !reflect.DeepEqual(record.Fields, &fields) {
			t.Errorf("part %d: got parts left: %v, and the fields %v; want %v and %v", part, d.HasPartsLeft(), record.Fields, want, fields)
		}
	}
}

func TestRecordAddsUpTheGroups(t *testing.T) {
	var split, whole Description
	split.Request.Question.Groups = []wire.Group{{Resources: map[string]int64{"VCPU": 2, "PGPU": 1}}, {Resources: map[string]int64{"VCPU": 3, "PGPU": 2}}}
	split.Request.Question.GPUs = new(wire.GPUs)
	whole.Request.Question.Groups = []wire.Group{{Resources: map[string]int64{"VCPU": 5, "PGPU": 3}}}
	if got, want := split.Record().Wants, whole.Record().Wants; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRecordTextIsValidAndWithinItsLimit(t *testing.T) {
	for text, want := range map[string]string{"abcd": "abcd", "abcde": "abcd", "abcé": "abc", "a\x00b\x00": "ab", "a\xffb": "a?b"} {
		if got := RecordText(text, 4); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func TestEachNewFeatureNeedsANewWaiter(t *testing.T) {
	for i, d := range []Description{{}, {Requeue: 1}, {Notify: true}, {Job: Job{Copy: new(projectcopy.Copy)}}, {Job: Job{Needs: Needs{Image: new(container.Image)}}}} {
		if got := d.NeedsNewWaiter(); got != (i > 0) {
			t.Errorf("%+v: got %t, want %t", d, got, !got)
		}
	}
}
