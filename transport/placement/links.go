package placement

import (
	"net/url"

	"github.com/treenode/treenode/transport/forwarded"
	"github.com/treenode/treenode/transport/placement/jsontext"
)

func (c *call) link(rel, path string) *jsontext.Object {
	return jsontext.NewObject().Set("rel", rel).Set("href", c.prefix+path)
}

// setLocation sets the Location header to an absolute URL, based on the URL that
// the client used.
func (c *call) setLocation(path string) {
	c.w.Header().Set("Location", forwarded.Scheme(c.r)+"://"+c.r.Host+c.prefix+(&url.URL{Path: path}).EscapedPath())
}
