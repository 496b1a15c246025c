package placementtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// Request is a test request. It is sent as user admin and with a JSON body, unless
// Headers overrides that.
type Request struct {
	Method, Path, Version string
	Headers               map[string]string
	Body                  string
}

// Response is normalised for comparison: request IDs and times are masked,
// and lists and JSON members are sorted.
type Response struct {
	Status  int
	Headers map[string]string
	Body    string
}

// comparedHeaders are the headers that are always compared.
var comparedHeaders = []string{"allow", "cache-control", "content-type", "last-modified", "location", "openstack-api-version"}

// Send sends a request to the server at the base URL. The response includes
// extraHeaders in addition to those that are always compared.
func Send(client *http.Client, base string, r Request, extraHeaders ...string) (Response, error) {
	request, err := http.NewRequest(r.Method, base+r.Path, strings.NewReader(r.Body))
	if err != nil {
		return Response{}, err
	}
	request.Close = true // a server may close an idle connection, and a POST cannot be retried
	request.Header.Set("X-Auth-Token", "admin")
	if r.Version != "" {
		request.Header.Set("OpenStack-API-Version", "placement "+r.Version)
	}
	if r.Body != "" {
		request.Header.Set("Content-Type", "application/json")
	}
	for name, value := range r.Headers {
		request.Header.Del(name)
		if value != "" {
			request.Header.Set(name, value)
		}
	}
	response, err := client.Do(request)
	if err != nil {
		return Response{}, err
	}
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return Response{}, err
	}
	a := Response{Status: response.StatusCode, Headers: map[string]string{}}
	for _, name := range slices.Concat(comparedHeaders, extraHeaders) {
		if value := response.Header.Get(name); value != "" {
			a.Headers[name] = strings.ReplaceAll(value, base, "{base}")
		}
	}
	if a.Headers["last-modified"] != "" {
		a.Headers["last-modified"] = "{date}"
	}
	a.Body = Normalize(string(body), a.Headers["content-type"])
	return a, nil
}

// schemaTextPattern matches the part of a validation error that repeats the schema
// and the value. The others match lists of names whose order is unspecified; in
// noSuchTraitPattern, the names may contain any character.
var (
	schemaTextPattern  = regexp.MustCompile(`(?s)( |\n)+Failed validating (?:'|&#x27;)([a-zA-Z]+)(?:'|&#x27;) in schema((?:\[.*?\])*):.*$`)
	badGroupsPattern   = regexp.MustCompile(`(bad group\(s\) - \[|Real suffixes should be specified in .same_subtree.: \[)('[^\]]*')\]`)
	noSuchTraitPattern = regexp.MustCompile(`(?s)(\n\n No such trait )(.*?)(  )$`)
	nameListPattern    = regexp.MustCompile(`[A-Z][A-Z0-9_]+(?:, [A-Z][A-Z0-9_]+)+|[0-9a-f-]{36}(?:, [0-9a-f-]{36})+`)
)

// Normalize returns a body normalised for comparison.
func Normalize(body, media string) string {
	if media != "application/json" {
		body = nameListPattern.ReplaceAllStringFunc(body, sortNames)
		return schemaTextPattern.ReplaceAllString(body, " Failed validating '$2' in schema$3")
	}
	var v any
	d := json.NewDecoder(strings.NewReader(body))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		return "not JSON: " + body
	}
	text, err := json.Marshal(normalize("", v))
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func normalize(name string, v any) any {
	switch v := v.(type) {
	case map[string]any:
		for key := range v {
			v[key] = normalize(key, v[key])
		}
		return v
	case []any:
		texts := map[string]any{}
		for i := range v {
			v[i] = normalize("", v[i])
			text, _ := json.Marshal(v[i])
			texts[fmt.Sprint(string(text), i)] = v[i]
		}
		sorted := make([]any, 0, len(v))
		for _, key := range slices.Sorted(maps.Keys(texts)) {
			sorted = append(sorted, texts[key])
		}
		return sorted
	case json.Number:
		if f, err := v.Float64(); err == nil && f == float64(int64(f)) {
			return int64(f)
		}
	case string:
		switch name {
		case "request_id":
			return "{request-id}"
		case "detail":
			v = noSuchTraitPattern.ReplaceAllStringFunc(v, func(text string) string {
				parts := noSuchTraitPattern.FindStringSubmatch(text)
				return parts[1] + sortNames(parts[2]) + parts[3]
			})
			v = nameListPattern.ReplaceAllStringFunc(v, sortNames)
			if m := badGroupsPattern.FindStringSubmatch(v); m != nil {
				v = strings.Replace(v, m[0], m[1]+sortNames(m[2])+"]", 1)
			}
			return schemaTextPattern.ReplaceAllString(v, " Failed validating '$2' in schema$3")
		}
	}
	return v
}

// sortNames sorts a comma-separated list of names.
func sortNames(text string) string {
	names := strings.Split(text, ", ")
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// String formats a response as in the case files.
func (a Response) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d\n", a.Status)
	for _, name := range slices.Sorted(maps.Keys(a.Headers)) {
		fmt.Fprintf(&b, "%s: %s\n", name, a.Headers[name])
	}
	if a.Body != "" {
		b.WriteString(a.Body + "\n")
	}
	return b.String()
}
