package tracing

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

const (
	maxRetryAfter = time.Hour
	// The numbers of the fields of ExportTraceServiceResponse and ExportTracePartialSuccess. Their Go package would link gRPC.
	fieldPartialSuccess = 1
	fieldRejectedSpans  = 1
	fieldErrorMessage   = 2
)

// partialSuccessError is a collector's report on a batch that it has accepted. Without rejected spans, it is a warning.
// OTLP forbids sending such a batch again.
type partialSuccessError struct {
	rejected uint64
	message  string
}

func (e *partialSuccessError) Error() string {
	return fmt.Sprintf("the trace collector rejected %d of the spans: %.500q", e.rejected, e.message)
}

// partialSuccess returns the partialSuccessError in the body of a successful response, or nil if it has none.
func partialSuccess(body []byte) error {
	report, _ := protowire.ConsumeBytes(findField(body, fieldPartialSuccess, protowire.BytesType))
	rejected, _ := protowire.ConsumeVarint(findField(report, fieldRejectedSpans, protowire.VarintType))
	message, _ := protowire.ConsumeString(findField(report, fieldErrorMessage, protowire.BytesType))
	if rejected == 0 && message == "" {
		return nil
	}
	return &partialSuccessError{rejected, message}
}

// findField returns the encoded value of a message's field, or nil if the field is missing or the message is malformed.
func findField(message []byte, number protowire.Number, kind protowire.Type) []byte {
	for len(message) > 0 {
		foundNumber, foundKind, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil
		}
		if foundNumber == number && foundKind == kind {
			_, _, tagSize := protowire.ConsumeTag(message)
			return message[tagSize:size]
		}
		message = message[size:]
	}
	return nil
}

// retryAfter returns how long a response asks the client to wait, in seconds or until a date. The result is not positive if
// the response does not ask.
func retryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if date, err := http.ParseTime(text); err == nil {
		return min(time.Until(date), maxRetryAfter)
	}
	seconds, _ := strconv.ParseInt(text, 10, 32)
	return min(time.Duration(seconds)*time.Second, maxRetryAfter)
}
