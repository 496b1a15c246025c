package keystone

import (
	"net/http"
	"regexp"
	"strings"
)

// accessRule is one kind of request that an application credential may make.
type accessRule struct {
	service, method string
	path            *regexp.Regexp
}

// Limits on the access rules of one token.
const (
	maxAccessRules     = 1000
	maxAccessPathBytes = 1024
)

// pathPattern compiles an access rule's path. * and {name} match within one path segment, and **
// matches anything.
func pathPattern(pattern string) (*regexp.Regexp, error) {
	var s strings.Builder
	s.WriteString(`\A(?s:`)
	for rest := pattern; rest != ""; {
		switch end := strings.IndexByte(rest, '}'); {
		case strings.HasPrefix(rest, "**"):
			s.WriteString(".*")
			rest = rest[2:]
		case rest[0] == '*':
			s.WriteString("[^/]+")
			rest = rest[1:]
		case rest[0] == '{' && end > 0:
			s.WriteString("[^/]+")
			rest = rest[end+1:]
		default:
			literal := len(rest)
			if i := strings.IndexAny(rest[1:], "*{"); i >= 0 {
				literal = i + 1
			}
			s.WriteString(regexp.QuoteMeta(rest[:literal]))
			rest = rest[literal:]
		}
	}
	s.WriteString(`)\z`)
	return regexp.Compile(s.String())
}

// permits reports whether a rule allows the request.
func (a accessRule) permits(r *http.Request, service string) bool {
	return a.service == service && a.method == r.Method && a.path.MatchString(r.URL.Path)
}
