package placement

import (
	"net/http"
	"slices"
	"strings"
)

// corsPolicy lets scripts from the listed origins read responses; "*" allows every
// origin. It does nothing if the list is empty.
type corsPolicy struct{ origins []string }

const corsExposed = "X-Auth-Token,X-Openstack-Request-Id,X-Subject-Token,X-Service-Token,OpenStack-API-Version"

var (
	corsMethods = []string{"GET", "PUT", "POST", "DELETE", "PATCH"}
	corsAllowed = []string{
		"X-Auth-Token", "X-Openstack-Request-Id", "X-Identity-Status", "X-Roles", "X-Service-Catalog", "X-User-Id",
		"X-Tenant-Id", "OpenStack-API-Version", "Accept", "Accept-Language", "Content-Type", "Cache-Control",
		"Content-Language", "Expires", "Last-Modified", "Pragma",
	}
)

// preflight responds to a CORS preflight request, and reports whether the request
// was one. Every OPTIONS request counts, on any path and without a token. A denial
// is a response that allows nothing.
func (o corsPolicy) preflight(c *call) bool {
	if len(o.origins) == 0 || c.r.Method != http.MethodOptions {
		return false
	}
	o.allowPreflight(c)
	c.writeResponse(http.StatusOK, "", nil)
	return true
}

func (o corsPolicy) allowPreflight(c *call) {
	origin, ok := o.allowedOrigin(c.r.Header)
	method := strings.Join(c.r.Header.Values("Access-Control-Request-Method"), ",")
	if !ok || !slices.Contains(corsMethods, method) {
		return
	}
	var names []string
	for name := range strings.SplitSeq(strings.Join(c.r.Header.Values("Access-Control-Request-Headers"), ","), ",") {
		if name = strings.TrimSpace(name); name == "" {
			continue
		}
		if !slices.ContainsFunc(corsAllowed, func(a string) bool { return strings.EqualFold(a, name) }) {
			return
		}
		names = append(names, name)
	}
	h := c.w.Header()
	o.allow(c, origin)
	h.Set("Access-Control-Max-Age", "3600")
	h.Set("Access-Control-Allow-Methods", method)
	if len(names) > 0 {
		h.Set("Access-Control-Allow-Headers", strings.Join(names, ","))
	}
}

// addHeaders lets scripts from an allowed origin read the response.
func (o corsPolicy) addHeaders(c *call) {
	if origin, ok := o.allowedOrigin(c.r.Header); ok {
		o.allow(c, origin)
		c.w.Header().Set("Access-Control-Expose-Headers", corsExposed)
	}
}

func (o corsPolicy) allow(c *call, origin string) {
	h := c.w.Header()
	h.Set("Access-Control-Allow-Origin", origin)
	h.Set("Access-Control-Allow-Credentials", "true")
	c.vary = append(c.vary, "Origin")
}

// allowedOrigin returns the value for Access-Control-Allow-Origin, if any. A
// request with several origins matches no listed origin.
func (o corsPolicy) allowedOrigin(h http.Header) (string, bool) {
	if len(o.origins) == 0 {
		return "", false
	}
	switch origin := strings.Join(h.Values("Origin"), ","); {
	case origin == "":
		return "", false
	case slices.Contains(o.origins, origin):
		return origin, true
	}
	return "*", slices.Contains(o.origins, "*")
}
