package remote

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// People copy the address of the API or of the web page as an endpoint. Such an endpoint is valid, because a
// proxy may serve a node below any path. So its path is examined only after a request has failed.

// pathError is an endpoint that ends in /v1 or /ui, and at which no node responds.
type pathError string

func (e pathError) Error() string {
	return fmt.Sprintf("the endpoint %s is not a node's address; remove /%s from its end", string(e), path.Base(string(e)))
}

func endsInAPIOrPage(endpoint string) bool {
	endpoint = strings.TrimRight(endpoint, "/")
	return strings.HasSuffix(endpoint, "/v1") || strings.HasSuffix(endpoint, "/ui")
}

func (l nodeProbe) hasWrongPath() bool { return errors.As(l.err, new(pathError)) }

// WrongPath returns the cause of err if that is an endpoint that ends in /v1 or /ui, and otherwise "".
func (c *Conn) WrongPath(err error) string {
	if err == nil || !slices.ContainsFunc(c.Addresses, endsInAPIOrPage) {
		return ""
	}
	probes := c.Probe(c.Cmd.Context())
	i := slices.IndexFunc(probes, nodeProbe.hasWrongPath)
	code := client.CodeOf(err)
	lacksRoute := code == wire.CodeNotFound || code == wire.CodeMethodNotAllowed
	// Commands reword some errors, and a proxy may hide only /readyz. So the path is blamed for an error with
	// another code only if nothing suggests that a node has been reached.
	reachedNone := probes.all(nodeProbe.hasWrongPath) && c.Index() == 0 && !client.IsUnknown(err)
	if i < 0 || (!lacksRoute && !reachedNone) {
		return ""
	}
	return probes[i].err.Error()
}
