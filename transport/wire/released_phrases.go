package wire

import (
	"strconv"
	"strings"
)

// Three kinds of errors have no Reason, and a text that never changes: those of released nodes, rejections
// that the state stores with a request ID, and the plain response of a TLS port to HTTP. Released programs
// look for the same phrases, so newer nodes keep them in their messages. Add no phrase here.

// Why returns e.Reason and e.Value. If the sender gave neither, it derives them from the message.
func (e *Error) Why() (reason Reason, value string) {
	if e.Reason != "" || e.Value != "" {
		return e.Reason, e.Value
	}
	value = firstQuoted(e.Message)
	text := strings.Replace(e.Message, strconv.Quote(value), "", 1) // the caller's own value may contain any phrase
	has := func(phrase string) bool { return strings.Contains(text, phrase) }
	switch {
	case e.Code == CodeInvalid && has("no field "):
		return ReasonUnknownField, value
	case e.Code == CodeInvalid && strings.HasSuffix(e.Message, "is not a UUID"):
		return ReasonNotUUID, value
	case e.Code == CodeInvalid && has("A-Z"):
		return ReasonInvalidName, value
	case e.Code == CodeNotFound && has("there is no route "):
		return ReasonUnknownRoute, e.Message[strings.Index(e.Message, "route ")+len("route "):]
	case e.Code == CodeNothingFits && has("reserved"):
		return ReasonReserved, ""
	case e.Code != CodeDuplicateName && has("did you mean"):
		return ReasonMisspelled, value
	case e.Code == CodeClassNotFound, e.Code == CodeTraitNotFound, e.Code == CodeDuplicateName:
		return "", value
	case strings.Contains(e.Message, "This port speaks HTTPS"): // the client quotes this response
		return ReasonTLSRequired, ""
	}
	return "", ""
}

// NoLeader reports whether the node is not ready because it knows no leader.
func (r Ready) NoLeader() bool {
	if r.Code != "" {
		return r.Code == CodeNoLeader
	}
	return strings.Contains(r.Reason, string(CodeNoLeader)+":")
}

// firstQuoted returns the first value that message quotes with %q, or "".
func firstQuoted(message string) string {
	quoted, err := strconv.QuotedPrefix(message[max(0, strings.IndexByte(message, '"')):])
	if err != nil {
		return ""
	}
	value, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
	return value
}
