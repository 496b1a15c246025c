package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	neturl "net/url"
	"path"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/redact"
	"github.com/treenode/treenode/transport/diagnosis"
	"github.com/treenode/treenode/transport/wire"
)

const (
	maxHealthBytes = 64 << 10
)

var errOtherCluster = errors.New("it belongs to another cluster")

// CheckReady returns nil if the node reports that it is ready.
func CheckReady(ctx context.Context, c *http.Client, url string) error {
	ready, err := checkReady(ctx, c, url, "")
	if err == nil {
		return nil
	}
	err = fmt.Errorf("not ready: %w", err)
	if ready.TroubleCode != "" {
		return fmt.Errorf("%w\nRemedy: %s", err, diagnosis.Remedy(ready.TroubleCode, ready.Reason))
	}
	return err
}

// checkReady is like CheckReady, but returns the node's response and only the cause. If cluster is not empty,
// the node must belong to it.
func checkReady(ctx context.Context, c *http.Client, url, cluster string) (wire.Ready, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return wire.Ready{}, err
	}
	resp, err := c.Do(r)
	if failed, ok := errors.AsType[*neturl.Error](err); ok {
		failed.URL = redact.URL(failed.URL)
	}
	if err != nil {
		return wire.Ready{}, err
	}
	defer resp.Body.Close() //nolint:errcheck // the body is only read
	if found := resp.Header.Get(wire.HeaderCluster); cluster != "" && found != "" && found != cluster {
		return wire.Ready{}, errOtherCluster
	}
	var ready wire.Ready
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxHealthBytes))
	if err != nil || json.Unmarshal(body, &ready) != nil {
		ready.Reason = ""
	}
	// The route is public, so a node asks for a token only at another path.
	lacksRoute := resp.StatusCode == http.StatusNotFound || resp.StatusCode == http.StatusUnauthorized
	switch endpoint := strings.TrimSuffix(url, "/readyz"); {
	case resp.StatusCode == http.StatusOK:
		return ready, nil
	case lacksRoute && endsInAPIOrPage(endpoint):
		return wire.Ready{}, pathError(endpoint)
	case ready.Reason == "":
		return wire.Ready{}, statusError(resp.StatusCode)
	}
	return ready, errors.New(treeview.Printable(ready.Reason))
}

// statusError is the HTTP status of a response that gives no reason, and so is not a node's usual one.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("status %d", int(e)) }

// pathError is an endpoint that ends in /v1 or /ui, and at which no node responds.
type pathError string

func (e pathError) Error() string {
	return fmt.Sprintf("the endpoint %s is not a node's address; remove /%s from its end", redact.URL(string(e)), path.Base(string(e)))
}

func endsInAPIOrPage(endpoint string) bool {
	endpoint = strings.TrimRight(endpoint, "/")
	return strings.HasSuffix(endpoint, "/v1") || strings.HasSuffix(endpoint, "/ui")
}
