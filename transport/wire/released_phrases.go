package wire

import (
	"strconv"
	"strings"
)

// Two kinds of errors have no Reason, and a text that never changes: rejections that the state stores with a
// request ID, and the plain response of a TLS port to HTTP. Add no phrase here.

// Why returns e.Reason and e.Value. If the sender gave neither, it derives them from the message.
func (e *Error) Why() (reason Reason, value string) {
	if e.Reason != "" || e.Value != "" {
		return e.Reason, e.Value
	}
	value = firstQuoted(e.Message)
	text := strings.Replace(e.Message, strconv.Quote(value), "", 1) // the caller's own value may contain any phrase
	has := func(phrase string) bool { return strings.Contains(text, phrase) }
	switch {
	case e.Code == CodeInvalid && strings.HasSuffix(e.Message, "is not a UUID"):
		return ReasonNotUUID, value
	case e.Code == CodeInvalid && has("A-Z"):
		return ReasonInvalidName, value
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

// firstQuoted returns the first value that message quotes with %q, or "".
func firstQuoted(message string) string {
	quoted, err := strconv.QuotedPrefix(message[max(0, strings.IndexByte(message, '"')):])
	if err != nil {
		return ""
	}
	value, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
	return value
}
