package placement

import (
	"net/http"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

const (
	mediaJSON  = "application/json"
	mediaHTML  = "text/html"
	mediaPlain = "text/plain"
)

// mediaRange is one entry of an Accept header.
type mediaRange struct {
	name string // in lower case
	// hasParams means that the range has parameters, so it matches none of our
	// media types.
	hasParams bool
	quality   float64
}

// acceptList is a parsed Accept header. A nil list, unlike an empty one, accepts
// everything.
type acceptList []mediaRange

var (
	mediaNamePattern  = lazyregexp.New("^[!#$%&'*+.^_`|~0-9A-Za-z-]+/[!#$%&'*+.^_`|~0-9A-Za-z-]+$")
	mediaParamPattern = lazyregexp.New("^[!#$%&'*+.^_`|~0-9A-Za-z-]+[ \t]*=[ \t]*" +
		"(?:[!#$%&'*+.^_`|~0-9A-Za-z-]+|\"(?:[^\"\\\\]|\\\\.)*\")$")
	qualityPattern = lazyregexp.New(`^(?:0(?:\.[0-9]{0,3})?|1(?:\.0{0,3})?)$`)
)

// parseAccept parses the Accept headers. If any part is malformed, it treats them
// as absent.
func parseAccept(h http.Header) acceptList {
	text := acceptHeader(h)
	if text == "" {
		return nil
	}
	list := acceptList{}
	for _, entry := range splitOutsideQuotes(text, ',') {
		if entry == "" {
			continue
		}
		parts := splitOutsideQuotes(entry, ';')
		if !mediaNamePattern.MatchString(parts[0]) {
			return nil
		}
		m := mediaRange{name: strings.ToLower(parts[0]), quality: 1}
		for _, p := range parts[1:] {
			name, value, _ := strings.Cut(p, "=")
			if strings.EqualFold(strings.TrimSpace(name), "q") {
				value = strings.TrimSpace(value)
				if !qualityPattern.MatchString(value) {
					return nil
				}
				m.quality, _ = strconv.ParseFloat(value, 64) // the pattern guarantees a number
				break                                        // later parameters extend the entry, not the media type
			}
			if !mediaParamPattern.MatchString(p) {
				return nil
			}
			m.hasParams = true
		}
		list = append(list, m)
	}
	return list
}

// acceptHeader joins the Accept headers, and returns "" if there are none.
func acceptHeader(h http.Header) string {
	return strings.TrimSpace(strings.Join(h.Values("Accept"), ", "))
}

// splitOutsideQuotes splits at separators that are outside quoted strings, and
// trims the pieces.
func splitOutsideQuotes(text string, separator byte) []string {
	var pieces []string
	start, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case c == '"':
			quoted = !quoted
		case c == '\\' && quoted:
			i++
		case c == separator && !quoted:
			pieces = append(pieces, strings.TrimSpace(text[start:i]))
			start = i + 1
		}
	}
	return append(pieces, strings.TrimSpace(text[start:]))
}

// quality returns the client's preference for a media type, from 0 (not acceptable)
// to 1. The most specific matching range decides.
func (a acceptList) quality(media string) float64 {
	if a == nil {
		return 1
	}
	kind, _, _ := strings.Cut(media, "/")
	best, bestRank := 0.0, -1
	for _, m := range a {
		rank := -1
		switch m.name {
		case media:
			rank = 2
		case kind + "/*":
			rank = 1
		case "*/*":
			rank = 0
		}
		if !m.hasParams && rank > bestRank {
			best, bestRank = m.quality, rank
		}
	}
	return best
}

func acceptsJSON(h http.Header) bool {
	switch acceptHeader(h) {
	case mediaJSON, "*/*", "": // the common values need no parsing
		return true
	}
	return parseAccept(h).quality(mediaJSON) > 0
}

// errorMediaType selects the media type of an error. A client that accepts anything
// gets JSON.
func errorMediaType(h http.Header) string {
	if text := acceptHeader(h); text == "" || text == "*/*" {
		return mediaJSON
	}
	a := parseAccept(h)
	asJSON, asHTML := a.quality(mediaJSON), a.quality(mediaHTML)
	switch {
	case asHTML > 0 && asHTML >= asJSON:
		return mediaHTML
	case asJSON > 0:
		return mediaJSON
	}
	return mediaPlain
}
