package fsm

import (
	"errors"
	"fmt"
	"strings"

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
	// Token identifies the token of a stored user, and Roles lists their roles, separated by commas.
	// Reading either requires LevelLab. Like every token hash, Token must not be shown.
	Token tree.TokenHash
	Roles string
}

// Caller returns the origin as package tree checks it.
func (o *Origin) Caller() *tree.Caller {
	c := &tree.Caller{User: o.User, Project: o.Project, Action: o.Action, Token: o.Token}
	if o.Roles != "" {
		c.Roles = strings.Split(o.Roles, ",")
	}
	return c
}

// Maximum lengths of an origin's fields, in bytes.
const (
	maxOriginIDLen      = 255
	maxOriginActionLen  = 128
	maxOriginRequestLen = 128
	maxOriginClientLen  = 64
	maxOriginRolesLen   = 2048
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
		{"roles", o.Roles, maxOriginRolesLen},
	} {
		if len(f.value) > f.limit {
			return fmt.Errorf("%s has %d bytes, the limit is %d", f.name, len(f.value), f.limit)
		}
	}
	return nil
}

// Size returns an approximate upper bound on the origin's encoded size.
func (o *Origin) Size() int {
	size := len(o.User) + len(o.Project) + len(o.Action) + len(o.Request) + len(o.Client) + len(o.GlobalRequest) + 16
	if o.form() == originFormStored {
		size += len(o.Token) + len(o.Roles) + 2
	}
	return size
}

// After its commands, a KindOrigins entry lists the distinct callers, since a batch usually has few.
// Then follow, for each command, the caller's number (from 1, or 0 for none) and the request ID.
//
// A caller's bytes start with a form number. Before tree.RulesExpiredClaims the machine ignores them, so an
// unknown form only makes the origin unreadable. From then on it gives each transaction its caller, and
// halts on an unknown form.

// The encodings of a caller. originFormClient adds the client address, and encodes the request as two
// length-prefixed IDs. It is used only if Client or GlobalRequest is set. originFormStored adds Token
// and Roles to that.
const (
	originFormBasic  = 1
	originFormClient = 2
	originFormStored = 3
)

func (o *Origin) form() uint8 {
	switch {
	case o.Token != tree.TokenHash{}:
		return originFormStored
	case o.Client == "" && o.GlobalRequest == "":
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
			c.fail(fmt.Errorf("a command refers to caller %d, which the log entry does not list", o.caller))
		}
	})
	if len(e.origins) != len(e.Commands) {
		c.fail(fmt.Errorf("the log entry has %d origins for %d commands; each command must have one", len(e.origins), len(e.Commands)))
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
		if key.form != originFormBasic {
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

// A requester is the caller of a command, with the mask that ties request IDs to their user. It is zero
// for a command without a caller.
type requester struct {
	caller *tree.Caller
	mask   fingerprint
}

// requesters decodes the entry's callers. The result is indexed by originRef.caller.
func (e *Entry) requesters() ([]requester, error) {
	all := make([]requester, len(e.callers)+1)
	for i, encoded := range e.callers {
		var o Origin
		c := &codec{buf: encoded, decoding: true}
		c.caller(&o, new(uint8))
		if err := c.end(); err != nil {
			return nil, fmt.Errorf("caller %d: %w", i+1, err)
		}
		all[i+1] = requester{o.Caller(), userMask(o.User)}
	}
	return all, nil
}

var errOriginForm = errors.New("the command's caller is encoded in a format that this version of treenode does not know")

// caller encodes or decodes an origin without its request IDs.
func (c *codec) caller(o *Origin, form *uint8) {
	c.uint8(form)
	if c.err == nil && (*form < originFormBasic || *form > originFormStored) {
		c.fail(errOriginForm)
		return
	}
	c.string(&o.User)
	c.string(&o.Project)
	c.bool(&o.System)
	c.string(&o.Action)
	if *form != originFormBasic {
		c.string(&o.Client)
	}
	if *form == originFormStored {
		c.fixed(o.Token[:])
		c.string(&o.Roles)
	}
}

// requestIDs encodes or decodes the request IDs of the forms after originFormBasic.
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
