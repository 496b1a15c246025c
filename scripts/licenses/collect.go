package main

import (
	"errors"
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var (
	errNoLicense   = errors.New("no licence file")
	errNoNotice    = errors.New("the notice that goNotices expects is missing")
	errNotAccepted = errors.New("not one of the accepted licences")
	errReplaced    = errors.New("the module is replaced, so its published source is not what is linked")
)

// accepted lists the licences that a release may contain, each with a phrase of its text. The first match
// names a text. The Dockerfile and the rpm's spec state the same list.
var accepted = []struct{ id, phrase string }{
	{"MPL-2.0", "mozilla public license version 2.0"},
	{"MPL-2.0", "mozilla public license, version 2.0"},
	{"Apache-2.0", "apache license version 2.0"},
	{"MIT-0", "mit no attribution"},
	{"MIT", "permission is hereby granted, free of charge"},
	{"BSD-3-Clause", "endorse or promote products derived"},
	{"BSD-2-Clause", "redistribution and use in source and binary forms"},
}

var (
	licenseFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying)([-_]\w+)?(\.txt|\.md)?$`)
	noticeFile  = regexp.MustCompile(`(?i)^(notice|patents|copyright)(\.txt|\.md)?$`)
)

// A component is Go or a module, with the texts that must accompany it.
type component struct {
	name    string
	source  string
	license string            // the SPDX identifier of its main licence
	texts   map[string]string // by path below the component's directory
}

// identify returns the SPDX identifier of a licence's text, or "" if it is not accepted.
func identify(text string) string {
	text = strings.ReplaceAll(text, ">", " ") // Markdown's quotation marks
	text = strings.Join(strings.Fields(strings.ToLower(text)), " ")
	for _, license := range accepted {
		if strings.Contains(text, license.phrase) {
			return license.id
		}
	}
	return ""
}

// goNotices lists the notices of others in Go's source that must accompany a program, with one file for each.
// Go's LICENSE does not include them.
var goNotices = []struct {
	file string
	text *regexp.Regexp
}{
	{"src/runtime/memmove_amd64.s", regexp.MustCompile(`(?s)// Derived from Inferno.*?\n// THE SOFTWARE\.`)},
	{"src/math/exp.go", sunNotice},
	{"src/math/log.go", sunNotice},
}

var sunNotice = regexp.MustCompile(`(?s)// Copyright \(C\) \d+ by Sun Microsystems.*?is preserved\.`)

func goComponent(goroot string) (component, error) {
	c := component{name: "Go", source: "https://go.dev/dl/", texts: map[string]string{}}
	if err := c.addRoot(goroot); err != nil {
		return component{}, fmt.Errorf("%s: %w", goroot, err)
	}
	for _, notice := range goNotices {
		path := filepath.Join(goroot, notice.file)
		source, err := os.ReadFile(path)
		if err != nil {
			return component{}, err
		}
		text := notice.text.FindString(string(source))
		if text == "" {
			return component{}, fmt.Errorf("%s: %w", path, errNoNotice)
		}
		c.add(goroot, path, text)
	}
	return c, nil
}

// moduleComponents returns the other modules that the packages belong to, sorted by path.
func moduleComponents(packages []goPackage) ([]component, error) {
	byModule := map[string][]goPackage{}
	for _, p := range packages {
		if p.Module != nil && !p.Module.Main {
			byModule[p.Module.Path] = append(byModule[p.Module.Path], p)
		}
	}
	var all []component
	for _, path := range slices.Sorted(maps.Keys(byModule)) {
		c, err := moduleComponent(byModule[path])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		all = append(all, c)
	}
	return all, nil
}

// moduleComponent collects the texts of one module's packages. Code that the module has copied from
// elsewhere has its licence in a directory above the package, or at the top of a source file.
func moduleComponent(packages []goPackage) (component, error) {
	m := packages[0].Module
	if m.Replace != nil {
		return component{}, errReplaced
	}
	c := component{name: m.Path + " " + m.Version, source: sourceURL(m), texts: map[string]string{}}
	if err := c.addRoot(m.Dir); err != nil {
		return component{}, err
	}
	for _, p := range packages {
		for dir := p.Dir; len(dir) > len(m.Dir); dir = filepath.Dir(dir) {
			if err := c.addDir(m.Dir, dir); err != nil {
				return component{}, err
			}
		}
		for _, name := range p.GoFiles {
			if err := c.addHeader(m.Dir, filepath.Join(p.Dir, name)); err != nil {
				return component{}, err
			}
		}
	}
	return c, nil
}

var upperCase = regexp.MustCompile(`[A-Z]`)

// sourceURL returns the address of a module's source. The proxy's protocol writes "A" as "!a".
func sourceURL(m *goModule) string {
	path := upperCase.ReplaceAllString(m.Path+"/@v/"+m.Version, "!$0")
	return "https://proxy.golang.org/" + strings.ToLower(path) + ".zip"
}

// addRoot adds the files of the component's top directory, which must have a licence.
func (c *component) addRoot(root string) error {
	if err := c.addDir(root, root); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.texts)) {
		if licenseFile.MatchString(name) {
			c.license = identify(c.texts[name])
			return nil
		}
	}
	return errNoLicense
}

func (c *component) addDir(root, dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		isLicense := licenseFile.MatchString(entry.Name())
		isNotice := noticeFile.MatchString(entry.Name())
		if entry.IsDir() || (!isLicense && !isNotice) {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if isLicense && identify(string(text)) == "" {
			return fmt.Errorf("%s: %w", path, errNotAccepted)
		}
		c.add(root, path, string(text))
	}
	return nil
}

// addHeader adds the comments before a file's package clause that contain the terms of a licence.
func (c *component) addHeader(root, path string) error {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.PackageClauseOnly|parser.ParseComments)
	if err != nil {
		return err
	}
	var comments []string
	for _, comment := range file.Comments {
		if comment.End() < file.Package && identify(comment.Text()) != "" {
			comments = append(comments, comment.Text())
		}
	}
	if len(comments) > 0 {
		c.add(root, path, strings.Join(comments, "\n"))
	}
	return nil
}

func (c *component) add(root, path, text string) {
	name := filepath.ToSlash(strings.TrimPrefix(path, root+string(filepath.Separator)))
	c.texts[name] = strings.Trim(strings.ReplaceAll(text, "\r\n", "\n"), "\n")
}
