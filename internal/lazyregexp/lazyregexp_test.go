package lazyregexp

import (
	"reflect"
	"regexp"
	"strings"
	"testing"
)

const pattern = `([a-z]+)-([0-9]{1,4})`

// Each method returns what the method of the same name in package regexp returns.
func TestMatchesRegexp(t *testing.T) {
	own, standard := New(pattern), regexp.MustCompile(pattern)
	for _, s := range []string{"", "host", "host-17", "on gpu-1 and gpu-2"} {
		b := []byte(s)
		for name, pair := range map[string][2]any{
			"Match":                   {own.Match(b), standard.Match(b)},
			"MatchString":             {own.MatchString(s), standard.MatchString(s)},
			"FindIndex":               {own.FindIndex(b), standard.FindIndex(b)},
			"FindSubmatch":            {own.FindSubmatch(b), standard.FindSubmatch(b)},
			"FindAllSubmatch":         {own.FindAllSubmatch(b, -1), standard.FindAllSubmatch(b, -1)},
			"FindStringSubmatch":      {own.FindStringSubmatch(s), standard.FindStringSubmatch(s)},
			"FindStringSubmatchIndex": {own.FindStringSubmatchIndex(s), standard.FindStringSubmatchIndex(s)},
			"ReplaceAll":              {own.ReplaceAll(b, []byte("$2")), standard.ReplaceAll(b, []byte("$2"))},
			"ReplaceAllString":        {own.ReplaceAllString(s, "$2"), standard.ReplaceAllString(s, "$2")},
			"ReplaceAllStringFunc":    {own.ReplaceAllStringFunc(s, strings.ToUpper), standard.ReplaceAllStringFunc(s, strings.ToUpper)},
		} {
			if !reflect.DeepEqual(pair[0], pair[1]) {
				t.Errorf("%s(%q) = %v, want %v", name, s, pair[0], pair[1])
			}
		}
	}
}

// BenchmarkDeclare measures what a pattern costs a command that does not use it.
func BenchmarkDeclare(b *testing.B) {
	b.Run("own", func(b *testing.B) {
		for b.Loop() {
			New(pattern)
		}
	})
	b.Run("standard", func(b *testing.B) {
		for b.Loop() {
			regexp.MustCompile(pattern)
		}
	})
}
