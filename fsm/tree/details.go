package tree

import (
	"cmp"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Details describe who made a claim and what runs on it. The client reports them and nothing verifies
// them, so they are for display only. All fields are optional.
type Details struct {
	// Login is the login name on the client's machine.
	Login string
	// Host and PID identify the process that holds the claim.
	Host string
	PID  uint32
	// Command is a short form of the command line.
	Command string
}

// MaxDetailBytes limits each string of Details.
const MaxDetailBytes = 255

// Check returns the error that SetDetails would return for these details, or nil.
func (v Details) Check() *Error {
	for _, f := range [...]struct{ name, value string }{{"login", v.Login}, {"host", v.Host}, {"command", v.Command}} {
		if len(f.value) > MaxDetailBytes || !utf8.ValidString(f.value) || strings.ContainsRune(f.value, 0) {
			return invalid("details."+f.name, "%s must be valid UTF-8 without NUL, of at most %d bytes", f.name, MaxDetailBytes)
		}
	}
	return nil
}

// SetDetails replaces the details of a consumer; empty details remove them. They are also removed when
// the consumer is released or given to another user.
type SetDetails struct {
	Consumer UUID
	Details
	// Started, if not zero, is when a claim began that is being imported or made again. It applies
	// only to a consumer that the same transaction creates, and never moves its start forward.
	Started Time
	// OnlyNew makes the operation do nothing if the consumer existed before the transaction.
	OnlyNew bool
}

// Kind implements Op.
func (SetDetails) Kind() string { return "set_details" }

func (SetDetails) action() string { return writeConsumers }

func (o SetDetails) targets(visit visitor) { visit.consumer(o.Consumer) }

func (o SetDetails) summary() string { return o.Consumer.String() }

func (o SetDetails) apply(d *draft) error {
	if err := o.Check(); err != nil {
		return err
	}
	if o.Started < 0 {
		return invalid("details.started_at", "the start must not be before 1970")
	}
	c, ok := d.consumer(o.Consumer)
	if !ok {
		e := reject(CodeConsumerNotFound, "consumer %s has no allocations", o.Consumer).withField("consumer")
		e.Consumer = o.Consumer.String()
		return e
	}
	_, existed := d.base.consumer(o.Consumer)
	if existed && o.OnlyNew {
		return nil
	}
	if !existed && o.Started != 0 && o.Started < c.created {
		backdated := *c
		backdated.created = o.Started
		if err := d.putConsumer("put start", o.Consumer, c, &backdated); err != nil {
			return err
		}
	}
	if o.Details == (Details{}) {
		return d.dropDetails(o.Consumer)
	}
	if err := d.step("put details"); err != nil {
		return err
	}
	old, _ := d.details.get(o.Consumer)
	d.details.set(o.Consumer, &o.Details)
	d.detailsLog = append(d.detailsLog, write[UUID, Details]{o.Consumer, old, &o.Details})
	return nil
}

// dropDetails removes a consumer's details, if it has any.
func (d *draft) dropDetails(consumer UUID) error {
	old, ok := d.details.get(consumer)
	if !ok {
		return nil
	}
	if err := d.step("drop details"); err != nil {
		return err
	}
	d.details.delete(consumer)
	d.detailsLog = append(d.detailsLog, write[UUID, Details]{key: consumer, before: old})
	return nil
}

// Details returns the consumer's details, and whether it has any. The claim's start is CreatedAt.
func (c Consumer) Details() (Details, bool) {
	if v, ok := c.s.details.get(c.uuid); ok {
		return *v, true
	}
	return Details{}, false
}

// Person returns the consumer's user or, if it has none, the login name from its details.
func (c Consumer) Person() string {
	v, _ := c.Details()
	return cmp.Or(c.User(), v.Login)
}

// NumDetails returns the number of consumers with details.
func (s *State) NumDetails() int { return s.details.len() }

// DetailsRecord holds the details of one consumer.
type DetailsRecord struct {
	Consumer UUID
	Details
}

// DetailsRecords iterates over all details in consumer order.
func (s *State) DetailsRecords() iter.Seq[DetailsRecord] {
	return func(yield func(DetailsRecord) bool) {
		s.details.ascend(UUID{}, func(consumer UUID, v *Details) bool { return yield(DetailsRecord{consumer, *v}) })
	}
}

// AddDetails adds the details of a consumer.
func (b *Builder) AddDetails(r DetailsRecord) {
	if _, ok := b.s.details.get(r.Consumer); ok {
		b.fail("consumer %s has two details records", r.Consumer)
	}
	b.s.details.set(r.Consumer, &r.Details)
}

func (s *State) checkDetails() error {
	for r := range s.DetailsRecords() {
		if _, ok := s.consumer(r.Consumer); !ok {
			return fmt.Errorf("there is a details record for consumer %s, which does not exist", r.Consumer)
		}
		if r.Check() != nil || r.Details == (Details{}) {
			return fmt.Errorf("consumer %s has invalid details", r.Consumer)
		}
	}
	return nil
}

// details emits the changes to a consumer's details.
func (w *changeEmitter) details(consumer UUID, before, after *Details) {
	prev, cur := cmp.Or(before, &Details{}), cmp.Or(after, &Details{})
	of := Change{Kind: ChangedConsumer, Consumer: consumer}
	w.emitIfChanged(of, "login", prev.Login, cur.Login)
	w.emitIfChanged(of, "host", prev.Host, cur.Host)
	w.emitIfChanged(of, "pid", formatPID(prev.PID), formatPID(cur.PID))
	w.emitIfChanged(of, "command", prev.Command, cur.Command)
}

func formatPID(pid uint32) string {
	if pid == 0 {
		return ""
	}
	return strconv.FormatUint(uint64(pid), 10)
}
