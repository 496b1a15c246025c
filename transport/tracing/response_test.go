package tracing

import (
	"context"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// respondingWith returns a client whose URL has secrets, and whose requests get the result of respond.
func respondingWith(respond func() (*http.Response, error)) *collector {
	c := newCollector("http://s3cret:s3cret@127.0.0.1:1/v1/traces", Config{Timeout: -1})
	c.client.Transport = roundTripFunc(func(*http.Request) (*http.Response, error) { return respond() })
	return c
}

func response(status int, retryAfter, body string) (*http.Response, error) {
	return &http.Response{StatusCode: status, Header: http.Header{"Retry-After": {retryAfter}}, Body: io.NopCloser(strings.NewReader(body))}, nil
}

func TestPartialSuccess(t *testing.T) {
	for body, want := range map[string]*partialSuccessError{
		"\x0a\x09\x08\x03\x12\x05quota": {3, "quota"},
		"\x10\x01\x0a\x06\x12\x04note":  {0, "note"}, // after an unknown field
		"\x0a\x00":                      nil,
		"\x0a\x09\x08":                  nil,
		"{}":                            nil,
		"":                              nil,
	} {
		requests := 0
		err := respondingWith(func() (*http.Response, error) {
			requests++
			return response(http.StatusOK, "", body)
		}).UploadTraces(t.Context(), nil)
		got, _ := errors.AsType[*partialSuccessError](err)
		if (err == nil) != (want == nil) || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %v, want %v", body, err, want)
		}
		if requests != 1 {
			t.Errorf("%q: got %d requests, want one", body, requests)
		}
	}
}

// Retry-After holds for the next batch too, if the first is given up meanwhile.
func TestRetryAfter(t *testing.T) {
	for _, header := range []string{"45", "Sat, 01 Jan 2000 00:00:45 GMT"} { // virtual time begins on that day
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			var sent []time.Duration
			c := respondingWith(func() (*http.Response, error) {
				if sent = append(sent, time.Since(start)); len(sent) == 1 {
					return response(http.StatusTooManyRequests, header, "")
				}
				return response(http.StatusOK, "", "")
			})
			for _, wantFailure := range []bool{true, true, false} {
				ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
				if err := c.UploadTraces(ctx, nil); (err != nil) != wantFailure {
					t.Errorf("%s: got the error %v, want one: %t", header, err, wantFailure)
				}
				cancel()
			}
			if want := []time.Duration{0, 45 * time.Second}; !slices.Equal(sent, want) {
				t.Errorf("%s: got requests at %v, want %v", header, sent, want)
			}
		})
	}
}

func TestErrorsOmitCredentials(t *testing.T) {
	_, invalid := parseEndpoint("http://ann:s3cret@127.0.0.1:1?key=s3cret", false)
	_, rejected := respondingWith(func() (*http.Response, error) { return response(http.StatusBadRequest, "", "") }).post(t.Context(), nil)
	_, failed := respondingWith(func() (*http.Response, error) { return nil, io.EOF }).post(t.Context(), nil)
	for _, err := range []error{invalid, rejected, failed} {
		if err == nil || strings.Contains(err.Error(), "s3cret") || !strings.Contains(err.Error(), "127.0.0.1:1") {
			t.Errorf("got %v, want an error with the address, and without the secret", err)
		}
	}
}
