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

// Path is where the page is, and what begins with it is its files.
const Path = "/ui/"

// security is what browsers may do for the page: load its own files and ask its own node.
const security = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// Handler serves the page's files to everybody: there is nothing of the store in them.
func Handler() http.Handler {
	page, err := fs.Sub(files, "page")
	if err != nil { // the name is the one above
		panic(err)
	}
	edition := `"` + editionOf(page) + `"`
	serve := http.StripPrefix(strings.TrimSuffix(Path, "/"), http.FileServerFS(page))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			w.Header().Set("Allow", "GET, HEAD")
			http.Error(w, "the page is only read", http.StatusMethodNotAllowed)
			return
		}
		h := w.Header()
		if r.URL.Path == strings.TrimSuffix(Path, "/") {
			redirect(w)
			return
		}
		h.Set("Content-Security-Policy", security)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cross-Origin-Opener-Policy", "same-origin")
		// Files in a program have no times. Another version has other files, and the same
		// one is not sent twice.
		h.Set("Cache-Control", "no-cache")
		h.Set("ETag", edition)
		serve.ServeHTTP(w, r)
	})
}

// editionOf tells files from those of another version.
func editionOf(page fs.FS) string {
	sum := sha256.New()
	err := fs.WalkDir(page, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(page, name)
		sum.Write(content)
		return err
	})
	if err != nil { // they are in the program
		panic(err)
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

// apiHeaders are sent by clients of an API, and by no browser that somebody types an
// address into. The spelling is that of net/http.
var apiHeaders = [...]string{"Openstack-Api-Version", "X-Auth-Token", "X-Service-Token"}

// Wanted reports whether a request for the root comes from a browser. Everybody else gets
// Placement's answer there: whoever takes JSON, or anything; and whoever sends a
// microversion or a token, whatever it accepts.
func Wanted(r *http.Request) bool {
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
		refused := unwanted.MatchString(parameters)
		switch strings.ToLower(strings.TrimSpace(media)) {
		case "application/json":
			if !refused {
				return false
			}
		case "text/html":
			html = !refused
		}
	}
	return html
}

// unwanted finds a quality of 0, by which a client says what it does not take.
var unwanted = lazyregexp.New(`(?i)(?:^|;)\s*q\s*=\s*0(?:\.0*)?\s*(?:;|$)`)

// Redirect leads to the page.
func Redirect(w http.ResponseWriter) {
	w.Header().Set("Vary", "Accept, Authorization, "+strings.Join(apiHeaders[:], ", "))
	redirect(w)
}

// redirect names the page from where its reader is: a proxy may have put the node below a
// path of its own.
func redirect(w http.ResponseWriter) {
	w.Header().Set("Location", "ui/")
	w.WriteHeader(http.StatusSeeOther)
}
