package jsontext

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// SyntaxError describes a syntax error and its position.
type SyntaxError struct {
	Problem string
	Line    int // from 1
	Column  int // from 1, in characters
	Char    int // from 0, in characters
}

// Error implements error.
func (e *SyntaxError) Error() string {
	return fmt.Sprintf("%s: line %d column %d (char %d)", e.Problem, e.Line, e.Column, e.Char)
}

// maxDepth limits nesting, so that a body cannot exhaust the stack.
const maxDepth = 100

// MaxValues limits the values of a body, each of which can take hundreds of bytes in
// memory. A real body of 8 MiB has fewer.
const MaxValues = 500_000

// ErrTooManyValues means that the input has more than MaxValues values.
var ErrTooManyValues = errors.New("too many values")

// Parse parses one value: *Object, []any, string, json.Number, bool or nil. The
// error is a *SyntaxError or ErrTooManyValues, unless the input is not valid UTF-8.
func Parse(text []byte) (any, error) {
	p := &parser{text: string(text)}
	if strings.HasPrefix(p.text, "\ufeff") {
		return nil, p.fail(0, "Unexpected UTF-8 BOM (decode using utf-8-sig)")
	}
	if problem := InvalidUTF8(p.text); problem != "" {
		return nil, errors.New(problem)
	}
	p.skipSpace()
	v, err := p.value(0)
	if err != nil {
		return nil, err
	}
	p.skipSpace()
	if p.pos < len(p.text) {
		return nil, p.fail(p.pos, "Extra data")
	}
	return v, nil
}

type parser struct {
	text   string
	pos    int
	values int // parsed so far
}

func (p *parser) fail(pos int, problem string) error {
	before := p.text[:min(pos, len(p.text))]
	line := strings.Count(before, "\n")
	column := utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])
	return &SyntaxError{Problem: problem, Line: line + 1, Column: column + 1, Char: utf8.RuneCountInString(before)}
}

func (p *parser) skipSpace() {
	for p.pos < len(p.text) && strings.IndexByte(" \t\r\n", p.text[p.pos]) >= 0 {
		p.pos++
	}
}

// consume consumes c if it is next, and reports whether it was.
func (p *parser) consume(c byte) bool {
	if p.pos < len(p.text) && p.text[p.pos] == c {
		p.pos++
		return true
	}
	return false
}

func (p *parser) value(depth int) (any, error) {
	if depth > maxDepth {
		return nil, p.fail(p.pos, "Nesting is too deep")
	}
	p.values++
	if p.values > MaxValues {
		return nil, ErrTooManyValues
	}
	start := p.pos
	switch {
	case p.consume('"'):
		return p.str(start)
	case p.consume('{'):
		return p.object(depth)
	case p.consume('['):
		return p.array(depth)
	}
	for _, w := range literals {
		if strings.HasPrefix(p.text[p.pos:], w.text) {
			p.pos += len(w.text)
			return w.value, nil
		}
	}
	return p.number()
}

// literals are the values that are neither numbers, strings, objects nor arrays.
var literals = [...]struct {
	text  string
	value any
}{{"true", true}, {"false", false}, {"null", nil}}

func (p *parser) object(depth int) (any, error) {
	o := NewObject()
	p.skipSpace()
	if p.consume('}') {
		return o, nil
	}
	for {
		start := p.pos
		if !p.consume('"') {
			return nil, p.fail(p.pos, "Expecting property name enclosed in double quotes")
		}
		name, err := p.str(start)
		if err != nil {
			return nil, err
		}
		p.skipSpace()
		if !p.consume(':') {
			return nil, p.fail(p.pos, "Expecting ':' delimiter")
		}
		p.skipSpace()
		v, err := p.value(depth + 1)
		if err != nil {
			return nil, err
		}
		o.Set(name, v)
		p.skipSpace()
		if p.consume('}') {
			return o, nil
		}
		if !p.consume(',') {
			return nil, p.fail(p.pos, "Expecting ',' delimiter")
		}
		p.skipSpace()
	}
}

func (p *parser) array(depth int) (any, error) {
	list := []any{}
	p.skipSpace()
	if p.consume(']') {
		return list, nil
	}
	for {
		v, err := p.value(depth + 1)
		if err != nil {
			return nil, err
		}
		list = append(list, v)
		p.skipSpace()
		if p.consume(']') {
			return list, nil
		}
		if !p.consume(',') {
			return nil, p.fail(p.pos, "Expecting ',' delimiter")
		}
		p.skipSpace()
	}
}

func (p *parser) number() (any, error) {
	start := p.pos
	if !p.scanNumber() {
		return nil, p.fail(start, "Expecting value")
	}
	return json.Number(p.text[start:p.pos]), nil
}

// scanNumber consumes a number if one is next, and reports whether it did.
func (p *parser) scanNumber() bool {
	pos := p.pos
	digits := func() bool {
		from := pos
		for pos < len(p.text) && p.text[pos] >= '0' && p.text[pos] <= '9' {
			pos++
		}
		return pos > from
	}
	if pos < len(p.text) && p.text[pos] == '-' {
		pos++
	}
	if pos < len(p.text) && p.text[pos] == '0' {
		pos++
	} else if !digits() {
		return false
	}
	end := pos
	if pos < len(p.text) && p.text[pos] == '.' {
		pos++
		if digits() {
			end = pos
		}
	}
	if pos = end; pos < len(p.text) && (p.text[pos] == 'e' || p.text[pos] == 'E') {
		pos++
		if pos < len(p.text) && (p.text[pos] == '+' || p.text[pos] == '-') {
			pos++
		}
		if digits() {
			end = pos
		}
	}
	p.pos = end
	return true
}

// str parses a string whose opening quote, at start, has been consumed. A string
// without escapes shares the input's memory.
func (p *parser) str(start int) (string, error) {
	for pos := p.pos; pos < len(p.text) && p.text[pos] >= ' ' && p.text[pos] != '\\'; pos++ {
		if p.text[pos] == '"' {
			s := p.text[p.pos:pos]
			p.pos = pos + 1
			return s, nil
		}
	}
	var b strings.Builder
	for p.pos < len(p.text) {
		c := p.text[p.pos]
		switch {
		case c == '"':
			p.pos++
			return b.String(), nil
		case c < ' ':
			return "", p.fail(p.pos, "Invalid control character at")
		case c == '\\':
			if err := p.escape(&b, start); err != nil {
				return "", err
			}
		default:
			b.WriteByte(c)
			p.pos++
		}
	}
	return "", p.fail(start, "Unterminated string starting at")
}

func (p *parser) escape(b *strings.Builder, start int) error {
	if p.pos+1 >= len(p.text) {
		return p.fail(start, "Unterminated string starting at")
	}
	if i := strings.IndexByte(`"\/bfnrt`, p.text[p.pos+1]); i >= 0 {
		b.WriteByte("\"\\/\b\f\n\r\t"[i])
		p.pos += 2
		return nil
	}
	if p.text[p.pos+1] != 'u' {
		return p.fail(p.pos, `Invalid \escape`)
	}
	r, ok := p.codeUnit(p.pos)
	if !ok {
		return p.fail(p.pos+1, `Invalid \uXXXX escape`)
	}
	p.pos += 6
	if utf16.IsSurrogate(r) {
		if low, ok := p.codeUnit(p.pos); ok {
			if both := utf16.DecodeRune(r, low); both != utf8.RuneError {
				r = both
				p.pos += 6
			}
		}
	}
	b.WriteRune(r)
	return nil
}

// codeUnit parses the \uXXXX escape at pos.
func (p *parser) codeUnit(pos int) (rune, bool) {
	if pos+6 > len(p.text) || p.text[pos:pos+2] != `\u` {
		return 0, false
	}
	n, err := strconv.ParseUint(p.text[pos+2:pos+6], 16, 16)
	return rune(n), err == nil
}
