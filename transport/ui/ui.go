package ui

import (
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

//go:embed page
var files embed.FS

// Path is the URL path of the page, and the prefix of its files.
const Path = "/ui/"

// contentSecurityPolicy allows the page to load only its own files and to call only
// its own node.
const contentSecurityPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Handler serves the page's files without authentication, since they contain no
// data from the store.
func Handler() http.Handler {
	page, err := fs.Sub(files, "page")
	if err != nil { // unreachable: the name matches the embed directive
		panic(err)
	}
	etag := `"` + contentHash(page) + `"`
	serve := http.StripPrefix(strings.TrimSuffix(Path, "/"), http.FileServerFS(page))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "the page supports only GET and HEAD requests", http.StatusMethodNotAllowed)
			return
		}
		h := w.Header()
		if r.URL.Path == strings.TrimSuffix(Path, "/") {
			redirect(w)
			return
		}
		h.Set("Content-Security-Policy", contentSecurityPolicy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		// Embedded files have no modification time. The ETag makes browsers reload
		// them after an upgrade, and only then.
		h.Set("Cache-Control", "no-cache")
		h.Set("ETag", etag)
		serve.ServeHTTP(w, r)
	})
}

// contentHash returns a hash of the files, which distinguishes versions of the
// page.
func contentHash(page fs.FS) string {
	sum := sha256.New()
	err := fs.WalkDir(page, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(page, name)
		sum.Write(content)
		return err
	})
	if err != nil { // unreachable: the files are embedded
		panic(err)
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// apiHeaders are sent by API clients, but never by a browser that opens a URL. The
// names are in net/http's canonical form.
var apiHeaders = [...]string{"Openstack-Api-Version", "X-Auth-Token", "X-Service-Token"}

// IsBrowserRequest reports whether r is a browser's request for the root path. Other clients
// get Placement's response there: those that accept JSON or only */*, and those
// that send a microversion or a token, regardless of what they accept.
func IsBrowserRequest(r *http.Request) bool {
	if r.URL.Path != "/" || r.Method != http.MethodGet {
		return false
	}
	for _, name := range apiHeaders {
		if _, sent := r.Header[name]; sent {
			return false
		}
	}
	if scheme, _, _ := strings.Cut(r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		return false
	}
	html := false
	for accepted := range strings.SplitSeq(strings.Join(r.Header.Values("Accept"), ","), ",") {
		media, parameters, _ := strings.Cut(accepted, ";")
		excluded := zeroQualityPattern.MatchString(parameters)
		switch strings.ToLower(strings.TrimSpace(media)) {
		case "application/json":
			if !excluded {
				return false
			}
		case "text/html":
			html = !excluded
		}
	}
	return html
}

// zeroQualityPattern matches q=0, which marks a media type as not acceptable.
var zeroQualityPattern = lazyregexp.New(`(?i)(?:^|;)\s*q\s*=\s*0(?:\.0*)?\s*(?:;|$)`)

// Redirect redirects the client to the page.
func Redirect(w http.ResponseWriter) {
	w.Header().Set("Vary", "Accept, Authorization, "+strings.Join(apiHeaders[:], ", "))
	redirect(w)
}

// redirect uses a relative URL, because a proxy may serve the node under a path
// prefix.
func redirect(w http.ResponseWriter) {
	w.Header().Set("Location", "ui/")
	w.WriteHeader(http.StatusSeeOther)
}
