package ui

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
)

func get(t *testing.T, path string, header http.Header) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.Header = header
	w := httptest.NewRecorder()
	Handler().ServeHTTP(w, r)
	return w
}

func TestPageIsServed(t *testing.T) {
	page := get(t, Path, http.Header{})
	if page.Code != http.StatusOK || !strings.Contains(page.Body.String(), `<script type="module" src="main.js">`) {
		t.Fatalf("got %d %s; want 200 with a page that loads main.js", page.Code, page.Body)
	}
	if policy := page.Header().Get("Content-Security-Policy"); !strings.HasPrefix(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
		t.Errorf("security policy %q", policy)
	}
	again := get(t, Path, http.Header{"If-None-Match": {page.Header().Get("ETag")}})
	if again.Code != http.StatusNotModified {
		t.Errorf("the same page once more: %d", again.Code)
	}
	if code := get(t, Path+"nowhere", http.Header{}).Code; code != http.StatusNotFound {
		t.Errorf("a file that there is not: %d", code)
	}
	w := httptest.NewRecorder()
	Handler().ServeHTTP(w, httptest.NewRequest(http.MethodPost, Path, nil))
	if w.Code != http.StatusMethodNotAllowed {
		t.Errorf("a POST: %d", w.Code)
	}
}

// Every referenced file is embedded, every embedded file is referenced and has the
// right media type, and no script turns text into markup. No script is loaded late, when
// the node may be down or have another version.
func TestEmbeddedFiles(t *testing.T) {
	referencePattern := regexp.MustCompile(`(?:src|href)="([^"#]+)"|from '\./([^']+)'`)
	mediaTypes := map[string]string{"js": "text/javascript", "css": "text/css", "html": "text/html", "svg": "image/svg+xml"}
	var size int
	referenced := map[string]bool{"page/index.html": true}
	err := fs.WalkDir(files, "page", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := fs.ReadFile(files, name)
		if err != nil {
			return err
		}
		size += compressedSize(t, content)
		for _, found := range referencePattern.FindAllStringSubmatch(string(content), -1) {
			other := "page/" + found[1] + found[2]
			referenced[other] = true
			if _, err := fs.Stat(files, other); err != nil {
				t.Errorf("%s wants %s: %v", name, other, err)
			}
		}
		for _, markup := range []string{"innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval(", "import(", "http://", "https://"} {
			if strings.Contains(strings.ReplaceAll(string(content), "http://www.w3.org/2000/svg", ""), markup) {
				t.Errorf("%s has %s", name, markup)
			}
		}
		served := get(t, Path+strings.TrimPrefix(name, "page/"), http.Header{})
		mediaType := mediaTypes[name[strings.LastIndex(name, ".")+1:]]
		if got := served.Header().Get("Content-Type"); name != "page/index.html" && (mediaType == "" || !strings.HasPrefix(got, mediaType)) {
			t.Errorf("%s is served as %q, want %q", name, got, mediaType)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	err = fs.WalkDir(files, "page", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !referenced[name] {
			t.Errorf("nothing wants %s", name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if size > 100_000 {
		t.Errorf("got %d bytes of compressed files, want at most 100 kB", size)
	}
}

func compressedSize(t *testing.T, content []byte) int {
	t.Helper()
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := w.Write(content)
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return compressed.Len()
}
