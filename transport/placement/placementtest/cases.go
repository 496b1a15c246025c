package placementtest

import (
	"fmt"
	"strings"
)

// Case is one request and response in a case file.
type Case struct {
	Title string
	// Text is the request as written in the file.
	Text    string
	Request Request
	// Want is the expected response as written in the file.
	Want string
}

// ParseCases parses a case file. A case starts with "=== " and a title, followed by
// the request (method, path, and microversion or "-"; headers; body), a line "---",
// and the response. preamble is the text before the first case.
func ParseCases(text string) (preamble string, cases []Case, err error) {
	preamble, rest, _ := strings.Cut(text, "=== ")
	for part := range strings.SplitSeq(rest, "\n=== ") {
		var c Case
		var exchange string
		c.Title, exchange, _ = strings.Cut(part, "\n")
		c.Text, c.Want, _ = strings.Cut(exchange, "\n---\n")
		c.Request, err = parseRequest(c.Text)
		if err != nil {
			return "", nil, fmt.Errorf("case %q: %w", c.Title, err)
		}
		cases = append(cases, c)
	}
	return preamble, cases, nil
}

// FormatCases is the inverse of ParseCases.
func FormatCases(preamble string, cases []Case) string {
	var b strings.Builder
	b.WriteString(preamble)
	for _, c := range cases {
		b.WriteString("=== " + c.Title + "\n" + strings.TrimRight(c.Text, "\n") + "\n---\n" + c.Want + "\n")
	}
	return strings.TrimRight(b.String(), "\n") + "\n"
}

func parseRequest(text string) (Request, error) {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	first := strings.Fields(lines[0])
	if len(first) != 3 {
		return Request{}, fmt.Errorf("%q is not METHOD PATH VERSION", lines[0])
	}
	r := Request{Method: first[0], Path: first[1], Headers: map[string]string{}}
	if first[2] != "-" {
		r.Version = first[2]
	}
	for i, line := range lines[1:] {
		name, value, ok := strings.Cut(line, ":")
		if !ok || strings.ContainsAny(name, "{[\" ") {
			r.Body = strings.Join(lines[1+i:], "\n")
			break
		}
		r.Headers[name] = strings.TrimSpace(value)
	}
	return r, nil
}
