package fsm

import (
	"errors"
	"fmt"

	"github.com/treenode/treenode/fsm/tree"
)

// Origin identifies the caller and request behind a command. The proposer must validate it with Check.
type Origin struct {
	// User and Project are the caller's IDs. A system-scoped request has System set and no project.
	User, Project string
	System        bool
	// Action is the policy rule that allowed the request.
	Action string
	// Request is the API's ID of the request.
	Request string
	// Client is the request's source address. GlobalRequest is the caller's correlation ID, shared by
	// related requests. Reading either requires LevelRules.
	Client, GlobalRequest string
}

// Maximum lengths of an origin's fields, in bytes.
const (
	maxOriginIDLen      = 255
	maxOriginActionLen  = 128
	maxOriginRequestLen = 128
	maxOriginClientLen  = 64
)

// Check returns an error that names a field that is too long.
func (o *Origin) Check() error {
	for _, f := range []struct {
		name, value string
		limit       int
	}{
		{"user", o.User, maxOriginIDLen}, {"project", o.Project, maxOriginIDLen},
		{"action", o.Action, maxOriginActionLen}, {"request", o.Request, maxOriginRequestLen},
		{"client", o.Client, maxOriginClientLen}, {"global request", o.GlobalRequest, maxOriginRequestLen},
	} {
		if len(f.value) > f.limit {
			return fmt.Errorf("%s has %d bytes, the limit is %d", f.name, len(f.value), f.limit)
		}
	}
	return nil
}

// Size returns an approximate upper bound on the origin's encoded size.
func (o *Origin) Size() int {
	return len(o.User) + len(o.Project) + len(o.Action) + len(o.Request) + len(o.Client) + len(o.GlobalRequest) + 16
}

// After its commands, a KindOrigins entry lists the distinct callers, since a batch usually has few.
// Then follow, for each command, the caller's number (from 1, or 0 for none) and the request ID.
//
// The machine treats a caller as opaque bytes that start with a form number. An unknown form makes the
// origin unreadable, but has no other effect.

// The encodings of a caller. originFormClient adds the client address, and encodes the request as two
// length-prefixed IDs. It is used only if Client or GlobalRequest is set.
const (
	originFormBasic  = 1
	originFormClient = 2
)

func (o *Origin) form() uint8 {
	if o.Client == "" && o.GlobalRequest == "" {
		return originFormBasic
	}
	return originFormClient
}

type originRef struct {
	caller  uint64
	request []byte
}

func (c *codec) origins(e *Entry) {
	list(c, &e.callers, (*codec).bytes)
	list(c, &e.origins, func(c *codec, o *originRef) {
		c.uint64(&o.caller)
		c.bytes(&o.request)
		if o.caller > uint64(len(e.callers)) {
			c.fail(fmt.Errorf("there is no asker %d", o.caller))
		}
	})
	if len(e.origins) != len(e.Commands) {
		c.fail(fmt.Errorf("%d origins of %d commands", len(e.origins), len(e.Commands)))
	}
}

// EncodeOrigins is like EncodeBatch, but also records one origin per command. The origin is nil for a
// node's own commands.
func EncodeOrigins(at tree.Time, commands [][]byte, origins []*Origin) []byte {
	e := Entry{Kind: KindOrigins, At: at, Commands: commands, origins: make([]originRef, len(commands))}
	size := 16
	type callerKey struct {
		origin Origin
		form   uint8
	}
	numbers := map[callerKey]uint64{}
	for i, o := range origins {
		size += len(commands[i]) + 8
		if o == nil {
			continue
		}
		key := callerKey{*o, o.form()}
		key.origin.Request, key.origin.GlobalRequest = "", ""
		number, ok := numbers[key]
		if !ok {
			c := &codec{}
			c.caller(&key.origin, &key.form)
			e.callers = append(e.callers, c.buf)
			size += len(c.buf) + 4
			number = uint64(len(e.callers))
			numbers[key] = number
		}
		request := []byte(o.Request)
		if key.form == originFormClient {
			c := &codec{}
			c.requestIDs(o)
			request = c.buf
		}
		e.origins[i] = originRef{number, request}
		size += len(request)
	}
	c := &codec{buf: make([]byte, 0, size)}
	c.entry(&e)
	return c.buf
}

// Origin returns the origin of the entry's command with the given index, or false if it has none. It
// returns an error if the origin's encoding is unknown.
func (e *Entry) Origin(command int) (Origin, bool, error) {
	if command >= len(e.origins) || e.origins[command].caller == 0 {
		return Origin{}, false, nil
	}
	from := e.origins[command]
	c := &codec{buf: e.callers[from.caller-1], decoding: true}
	var o Origin
	var form uint8
	c.caller(&o, &form)
	if err := c.end(); err != nil {
		return Origin{}, false, err
	}
	if form == originFormBasic {
		o.Request = string(from.request)
		return o, true, nil
	}
	c = &codec{buf: from.request, decoding: true}
	c.requestIDs(&o)
	if err := c.end(); err != nil {
		return Origin{}, false, err
	}
	return o, true, nil
}

var errOriginForm = errors.New("the origin has a form that this program does not know")

// caller encodes or decodes an origin without its request IDs.
func (c *codec) caller(o *Origin, form *uint8) {
	c.uint8(form)
	if c.err == nil && *form != originFormBasic && *form != originFormClient {
		c.fail(errOriginForm)
		return
	}
	c.string(&o.User)
	c.string(&o.Project)
	c.bool(&o.System)
	c.string(&o.Action)
	if *form == originFormClient {
		c.string(&o.Client)
	}
}

// requestIDs encodes or decodes the request IDs of originFormClient.
func (c *codec) requestIDs(o *Origin) {
	c.string(&o.Request)
	c.string(&o.GlobalRequest)
}

// origin encodes or decodes a complete origin.
func (c *codec) origin(o *Origin) {
	form := o.form()
	c.caller(o, &form)
	if form == originFormBasic {
		c.string(&o.Request)
		return
	}
	if c.requestIDs(o); c.err == nil && o.form() != form {
		c.fail(errOriginForm)
	}
}

// Encode returns the origin's encoding for the peer protocol.
func (o *Origin) Encode() []byte {
	c := &codec{buf: make([]byte, 0, o.Size())}
	c.origin(o)
	return c.buf
}

// DecodeOrigin decodes the output of Encode and validates it with Check.
func DecodeOrigin(b []byte) (Origin, error) {
	c := &codec{buf: b, decoding: true}
	var o Origin
	c.origin(&o)
	err := c.end()
	if err == nil {
		err = o.Check()
	}
	if err != nil {
		return Origin{}, err
	}
	return o, nil
}
