package input

import (
	"strings"
	"unicode"
)

// Trim removes leading and trailing white space and invisible characters from typed
// or pasted text. That includes byte-order marks, no-break spaces and zero-width
// characters.
func Trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.Is(unicode.Cf, r) })
}

// Variable trims the value of an environment variable and removes surrounding
// quotes. Container env files keep quotes that a shell would remove.
func Variable(value string) string {
	value = Trim(value)
	if last := len(value) - 1; last > 0 && value[0] == value[last] && (value[0] == '"' || value[0] == '\'') {
		return Trim(value[1:last])
	}
	return value
}

// Secret returns the token, password or key in a file, which must be a single line.
// It applies Trim. Errors never quote the content.
func Secret(name string, content []byte) (string, error) {
	text, err := Text(name, content)
	if err != nil {
		return "", err
	}
	secret := Trim(string(text))
	switch {
	case secret == "":
		return "", errorAt(name, 0, "the value is empty")
	case strings.Contains(secret, "\n"):
		return "", errorAt(name, 0, "the value has several lines, but must be a single secret")
	}
	return secret, nil
}

// List splits each string at commas, trims the items and drops empty ones. It
// returns nil if no item remains.
func List(texts ...string) []string {
	var items []string
	for _, text := range texts {
		for entry := range strings.SplitSeq(text, ",") {
			if entry = Trim(entry); entry != "" {
				items = append(items, entry)
			}
		}
	}
	return items
}
