package jsontext

import (
	"bytes"
	"encoding/json"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// MarshalJSON implements json.Marshaler.
func (o *Object) MarshalJSON() ([]byte, error) { return Marshal(o) }

// Marshal encodes a value on one line, in the form expected by clients that compare
// raw text: a space after each colon and comma, ASCII only, and no HTML escaping.
// Objects and []any may be nested. Other values are encoded by encoding/json, in
// its compact form.
func Marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	if err := write(&b, v); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

func write(b *bytes.Buffer, v any) error {
	switch v := v.(type) {
	case *Object:
		b.WriteByte('{')
		for i := range v.members {
			if i > 0 {
				b.WriteString(", ")
			}
			WriteString(b, v.members[i].name)
			b.WriteString(": ")
			if err := write(b, v.members[i].value); err != nil {
				return err
			}
		}
		b.WriteByte('}')
	case []any:
		return writeList(b, v, write)
	case []string:
		return writeList(b, v, func(b *bytes.Buffer, s string) error { WriteString(b, s); return nil })
	case string:
		WriteString(b, v)
	case int:
		b.Write(strconv.AppendInt(b.AvailableBuffer(), int64(v), 10))
	case int64:
		b.Write(strconv.AppendInt(b.AvailableBuffer(), v, 10))
	case uint64:
		b.Write(strconv.AppendUint(b.AvailableBuffer(), v, 10))
	case json.Number:
		p := parser{text: string(v)}
		if !p.scanNumber() || p.pos < len(v) {
			return encode(b, v) // let encoding/json report the error
		}
		b.WriteString(p.text)
	default:
		return encode(b, v)
	}
	return nil
}

func encode(b *bytes.Buffer, v any) error {
	e := json.NewEncoder(b)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	b.Truncate(b.Len() - 1) // the encoder's newline
	return nil
}

func writeList[T any](b *bytes.Buffer, list []T, writeItem func(*bytes.Buffer, T) error) error {
	b.WriteByte('[')
	for i := range list {
		if i > 0 {
			b.WriteString(", ")
		}
		if err := writeItem(b, list[i]); err != nil {
			return err
		}
	}
	b.WriteByte(']')
	return nil
}

var escapes = map[rune]string{
	'"': `\"`, '\\': `\\`, '\b': `\b`, '\f': `\f`, '\n': `\n`, '\r': `\r`, '\t': `\t`,
}

// WriteString writes a string as Marshal does.
func WriteString(b *bytes.Buffer, s string) {
	b.WriteByte('"')
	start := 0
	for i, r := range s {
		if r >= ' ' && r < utf8.RuneSelf && r != '"' && r != '\\' {
			continue
		}
		b.WriteString(s[start:i])
		_, size := utf8.DecodeRuneInString(s[i:]) // 1 for invalid UTF-8
		start = i + size
		switch short, ok := escapes[r]; {
		case ok:
			b.WriteString(short)
		case r > 0xffff:
			high, low := utf16.EncodeRune(r)
			writeCodeUnit(b, high)
			writeCodeUnit(b, low)
		default:
			writeCodeUnit(b, r)
		}
	}
	b.WriteString(s[start:])
	b.WriteByte('"')
}

func writeCodeUnit(b *bytes.Buffer, unit rune) {
	const digits = "0123456789abcdef"
	b.Write([]byte{'\\', 'u', digits[unit>>12&15], digits[unit>>8&15], digits[unit>>4&15], digits[unit&15]})
}
