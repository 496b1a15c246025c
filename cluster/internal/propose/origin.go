package propose

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/treenode/treenode/cluster/errs"
	"github.com/treenode/treenode/fsm"
	"github.com/treenode/treenode/fsm/tree"
)

// Origin identifies who requested a change. It accompanies the command to the leader, which authorizes
// the change again, and into the log, from which every node writes its audit log. It is not part of the
// command: the same request ID and body are the same change, whichever token its user retries it with.
type Origin struct {
	// User and Project are the caller's IDs, and Roles its roles. A system-scoped request has System
	// set and no project.
	User, Project string
	Roles         []string
	System        bool
	// Attributes are further name=value properties of the caller for the leader's policy.
	Attributes []string
	// Action is the policy rule under which the API allowed the change.
	Action string
	// Request is the API's request ID, as shown in the response and the access log.
	Request string
	// Client is the address that the request came from. GlobalRequest is the ID supplied by the sender
	// to correlate the logs of several services.
	Client, GlobalRequest string
	// Token identifies the token of a stored user. The change takes effect only if the user still has
	// that token, Project and Roles; see tree.Caller.
	Token tree.TokenHash
}

// Limits on an origin; fsm.Origin limits the fields stored in the log. An overlong request ID is
// truncated, because clients choose it. If any other limit is exceeded, Propose fails with
// errs.Invalid.
const (
	maxRoles     = 64 // also limits the number of attributes
	maxRoleBytes = 255
	// Including its prefix, an attribute is no longer than a role.
	maxAttributeBytes = maxRoleBytes - len(attributePrefix)
	maxRequestIDBytes = 128
)

type originKey struct{}

// WithOrigin returns a context that attributes proposals to o.
func WithOrigin(ctx context.Context, o Origin) context.Context {
	return context.WithValue(ctx, originKey{}, o)
}

// OriginOf returns the origin set by WithOrigin. It returns false if there is none, which means that
// the node itself issues the change.
func OriginOf(ctx context.Context) (Origin, bool) {
	o, ok := ctx.Value(originKey{}).(Origin)
	return o, ok
}

// Logged returns the fields that are stored in the Raft log and the audit log.
func (o Origin) Logged() fsm.Origin {
	logged := fsm.Origin{
		User: o.User, Project: o.Project, System: o.System, Action: o.Action, Request: Truncate(o.Request, maxRequestIDBytes),
		Client: o.Client, GlobalRequest: o.GlobalRequest,
	}
	if o.Token != (tree.TokenHash{}) {
		logged.Token, logged.Roles = o.Token, strings.Join(o.Roles, ",")
	}
	return logged
}

// source is a validated Origin: the fields stored in the log, plus those that are only sent to the
// leader.
type source struct {
	logged            fsm.Origin
	roles, attributes []string
}

// sourceFromContext returns the validated origin of ctx, or nil if it has none. An error names the field that exceeds its limit.
func sourceFromContext(ctx context.Context) (*source, error) {
	o, ok := OriginOf(ctx)
	if !ok {
		return nil, nil
	}
	s := &source{logged: o.Logged(), roles: o.Roles, attributes: o.Attributes}
	return s, s.check()
}

func (s *source) check() error {
	if err := s.logged.Check(); err != nil {
		return err
	}
	if len(s.roles) > maxRoles {
		return fmt.Errorf("the caller has %d roles, the limit is %d", len(s.roles), maxRoles)
	}
	for _, r := range s.roles {
		if len(r) > maxRoleBytes {
			return fmt.Errorf("a role name has %d bytes, the limit is %d", len(r), maxRoleBytes)
		}
		if strings.HasPrefix(r, attributePrefix) {
			return errors.New("a role name begins with a zero byte")
		}
	}
	if len(s.attributes) > maxRoles {
		return fmt.Errorf("the caller has %d attributes, the limit is %d", len(s.attributes), maxRoles)
	}
	for _, a := range s.attributes {
		if len(a) > maxAttributeBytes {
			return fmt.Errorf("an attribute of the caller has %d bytes, the limit is %d", len(a), maxAttributeBytes)
		}
	}
	return nil
}

// Truncate shortens s to at most limit bytes without splitting a UTF-8 character.
func Truncate(s string, limit int) string {
	if len(s) <= limit {
		return s
	}
	for limit > 0 && !utf8.RuneStart(s[limit]) {
		limit--
	}
	return s[:limit]
}

func (s *source) origin() Origin {
	return Origin{
		User: s.logged.User, Project: s.logged.Project, Roles: s.roles,
		System: s.logged.System, Action: s.logged.Action, Request: s.logged.Request,
		Attributes: s.attributes, Token: s.logged.Token,
		Client: s.logged.Client, GlobalRequest: s.logged.GlobalRequest,
	}
}

// user returns the caller's name, or "" for nil.
func (s *source) user() string {
	if s == nil {
		return ""
	}
	return s.logged.User
}

// withoutToken returns the logged origin as the peer protocol has it; the token is sent with the roles.
func (s *source) withoutToken() *fsm.Origin {
	logged := s.logged
	logged.Token, logged.Roles = tree.TokenHash{}, ""
	return &logged
}

// size returns an approximate upper bound of the size encoded by appendSource.
func (s *source) size() int {
	if s == nil {
		return 0
	}
	size := s.logged.Size() + 4
	for _, r := range s.roles {
		size += len(r) + 4
	}
	for _, a := range s.attributes {
		size += len(attributePrefix) + len(a) + 4
	}
	return size
}

var errTruncatedOrigin = errors.New("the encoded identity of the caller is truncated")

// attributePrefix marks an attribute in the encoded list of roles. It is part of the peer protocol.
const attributePrefix = "\x00"

// tokenPrefix marks Origin.Token in that list.
const tokenPrefix = attributePrefix + "\x00token="

// appendSource appends the peer encoding of s: the logged origin, the roles and the attributes, each
// prefixed with a 4-byte length. A nil source appends nothing.
func appendSource(b []byte, s *source) []byte {
	if s == nil {
		return b
	}
	b = appendLengthPrefixed(b, s.withoutToken().Encode())
	if s.logged.Token != (tree.TokenHash{}) {
		b = appendLengthPrefixed(b, append([]byte(tokenPrefix), s.logged.Token[:]...))
	}
	for _, r := range s.roles {
		b = appendLengthPrefixed(b, []byte(r))
	}
	for _, a := range s.attributes {
		b = appendLengthPrefixed(b, []byte(attributePrefix+a))
	}
	return b
}

func appendLengthPrefixed(b, data []byte) []byte {
	b = binary.BigEndian.AppendUint32(b, uint32(len(data))) //nolint:gosec // callers limit the length
	return append(b, data...)
}

// decodeSource decodes the output of appendSource.
func decodeSource(b []byte) (*source, error) {
	if len(b) == 0 {
		return nil, nil
	}
	logged, rest, ok := cutLengthPrefixed(b)
	if !ok {
		return nil, errTruncatedOrigin
	}
	s := &source{}
	var err error
	s.logged, err = fsm.DecodeOrigin(logged)
	if err != nil {
		return nil, err
	}
	for len(rest) > 0 {
		role, after, ok := cutLengthPrefixed(rest)
		if !ok {
			return nil, errTruncatedOrigin
		}
		rest = after
		if token, ok := bytes.CutPrefix(role, []byte(tokenPrefix)); ok && len(token) == len(s.logged.Token) {
			s.logged.Token = tree.TokenHash(token)
		} else if attribute, ok := strings.CutPrefix(string(role), attributePrefix); ok {
			s.attributes = append(s.attributes, attribute)
		} else {
			s.roles = append(s.roles, attribute)
		}
	}
	s.logged = s.origin().Logged()
	return s, s.check()
}

// authorize checks a change against the policy of this node, the leader. An error is an *errs.Error.
func (pr *Proposer) authorize(s *source, cmd fsm.Command) error {
	if pr.Config.Authorize == nil || s == nil {
		return nil
	}
	cmd.Txn.Caller = s.logged.Caller()
	if err := pr.Config.Authorize(s.origin(), cmd); err != nil {
		return errs.New(errs.Forbidden, err, "the access policy on the leader does not allow this request")
	}
	return nil
}
