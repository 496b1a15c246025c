package remote

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/transport/wire"
)

const (
	maxHealthBytes = 64 << 10
	notReady       = "not ready: "
)

// CheckReady returns nil if the node reports that it is ready.
func CheckReady(ctx context.Context, c *http.Client, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	resp, err := c.Do(r)
	if err != nil {
		return fmt.Errorf(notReady+"%w", err)
	}
	defer resp.Body.Close() //nolint:errcheck // the body is only read
	if resp.StatusCode == http.StatusOK {
		return nil
	}
	var ready wire.Ready
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxHealthBytes))
	if err != nil || json.Unmarshal(body, &ready) != nil || ready.Reason == "" {
		return fmt.Errorf(notReady+"status %d", resp.StatusCode)
	}
	return errors.New(notReady + treeview.Printable(ready.Reason))
}
