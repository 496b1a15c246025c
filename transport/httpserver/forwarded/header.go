package forwarded

import (
	"net/http"
	"net/netip"
	"strconv"
	"strings"
)

// headerList returns the comma-separated values of a header, from all its lines.
func headerList(h http.Header, name string) []string {
	var list []string
	for _, line := range h[name] {
		for value := range strings.SplitSeq(line, ",") {
			list = append(list, strings.TrimSpace(value))
		}
	}
	return list
}

// nthFromRight returns the value at the given distance from the right, or "" if the
// list is empty. If the list is too short, it returns the leftmost value, because a
// proxy may set one value for all hops.
func nthFromRight(list []string, fromRight int) string {
	if len(list) == 0 {
		return ""
	}
	return list[max(len(list)-1-fromRight, 0)]
}

// forwardedElements parses the lines of a Forwarded header. A malformed line
// becomes a single "unknown" element, so that its sender cannot hide a line that
// the next proxy adds.
func forwardedElements(lines []string) []map[string]string {
	var all []map[string]string
	for _, line := range lines {
		elements, ok := parseForwarded(line)
		if !ok {
			elements = []map[string]string{{"for": "unknown"}}
		}
		all = append(all, elements...)
	}
	return all
}

// parseForwarded parses RFC 7239 elements such as
// for="[2001:db8::1]:47";proto=https. Semicolons separate pairs, and commas
// separate elements.
func parseForwarded(s string) ([]map[string]string, bool) {
	all := []map[string]string{{}}
	for {
		s = strings.TrimLeft(s, " \t")
		if s != "" && s[0] != ',' && s[0] != ';' {
			name, rest, ok := strings.Cut(s, "=")
			name = strings.ToLower(name)
			if !ok || strings.ContainsAny(name, " \t\",;") {
				return nil, false
			}
			value, after, ok := parseValue(rest)
			if _, duplicate := all[len(all)-1][name]; !ok || duplicate {
				return nil, false
			}
			all[len(all)-1][name] = value
			s = strings.TrimLeft(after, " \t")
		}
		switch {
		case s == "":
			return all, true
		case s[0] == ',':
			all = append(all, map[string]string{})
		case s[0] != ';':
			return nil, false
		}
		s = s[1:]
	}
}

// parseValue parses a token or a quoted string at the start of s.
func parseValue(s string) (value, rest string, ok bool) {
	if !strings.HasPrefix(s, `"`) {
		end := strings.IndexAny(s, " \t,;")
		if end < 0 {
			end = len(s)
		}
		return s[:end], s[end:], !strings.Contains(s[:end], `"`)
	}
	var b strings.Builder
	for i := 1; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			return b.String(), s[i+1:], true
		case c == '\\' && i+1 < len(s):
			i++
			b.WriteByte(s[i])
		default:
			b.WriteByte(c)
		}
	}
	return "", "", false
}

// parseNode parses an address with an optional, possibly obfuscated port. An IPv6
// address may be in brackets, and must be if a port follows. It returns false for
// "unknown" and for obfuscated names.
func parseNode(s string) (netip.AddrPort, bool) {
	host, port := s, ""
	if inside, rest, ok := strings.Cut(strings.TrimPrefix(s, "["), "]"); ok && s[0] == '[' {
		host, port = inside, strings.TrimPrefix(rest, ":")
	} else if strings.Count(s, ":") == 1 {
		host, port, _ = strings.Cut(s, ":")
	}
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return netip.AddrPort{}, false
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		n = 0
	}
	return netip.AddrPortFrom(addr.Unmap().WithZone(""), uint16(n)), true
}
