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
	healthBytesMax = 64 << 10
	notReady       = "not ready: "
)

// CheckReady returns nil if the node reports that it is ready.
func CheckReady(ctx context.Context, c *http.Client, url string) error {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	answer, err := c.Do(r)
	if err != nil {
		return fmt.Errorf(notReady+"%w", err)
	}
	defer answer.Body.Close() //nolint:errcheck // the body is only read
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	var said wire.Ready
	body, err := io.ReadAll(io.LimitReader(answer.Body, healthBytesMax))
	if err != nil || json.Unmarshal(body, &said) != nil || said.Reason == "" {
		return fmt.Errorf(notReady+"status %d", answer.StatusCode)
	}
	return errors.New(notReady + treeview.Printable(said.Reason))
}
