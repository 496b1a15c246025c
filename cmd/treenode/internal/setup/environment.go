package setup

import (
	"errors"
	"fmt"
	"strings"
	"unicode"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// optionsVariable holds further options of the agent, which its unit adds to the command line.
const optionsVariable = "AGENT_OPTIONS"

var variableName = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_]*$`)

// agentEnvironment is what the agent's unit takes from its environment file.
type agentEnvironment struct {
	variables []string // as NAME=VALUE
	options   []string
	// warnings name the lines that have no effect.
	warnings []string
}

// readAgentEnvironment reads the agent's environment file much as systemd does: a backslash at the end
// continues a line, a value may be in quotes, and the last assignment counts.
func readAgentEnvironment(path string) (agentEnvironment, error) {
	var env agentEnvironment
	lines, err := readOptions(path)
	if err != nil {
		return env, err
	}
	for i := 0; i < len(lines); i++ {
		line, number := strings.TrimSpace(lines[i]), i+1
		if line == "" || line[0] == '#' || line[0] == ';' {
			continue
		}
		for strings.HasSuffix(line, `\`) && i+1 < len(lines) {
			i++
			line = strings.TrimSuffix(line, `\`) + strings.TrimRight(lines[i], " \t\r")
		}
		name, value, assigns := strings.Cut(line, "=")
		name, value = strings.TrimSpace(name), unquote(strings.TrimSpace(value))
		switch {
		case !assigns || !variableName.MatchString(name):
			env.warnings = append(env.warnings, fmt.Sprintf("%s:%d: the line is ignored, because it is not of the form NAME=VALUE", path, number))
		case name == optionsVariable:
			if len(env.options) > 0 {
				env.warnings = append(env.warnings, fmt.Sprintf("%s:%d: this %s replaces the earlier one; put all options in one line", path, number, name))
			}
			env.options, err = splitOptions(value)
			if err != nil {
				return env, fmt.Errorf("%s:%d: %s: %w", path, number, name, err)
			}
		default:
			env.variables = append(env.variables, name+"="+value)
		}
	}
	return env, nil
}

// unquote removes quotes that surround all of a value.
func unquote(value string) string {
	for _, quote := range []string{`"`, `'`} {
		inner, opened := strings.CutPrefix(value, quote)
		inner, closed := strings.CutSuffix(inner, quote)
		if opened && closed && !strings.Contains(inner, quote) {
			return inner
		}
	}
	return value
}

// splitOptions splits text at the white space outside quotes, and removes the quotes.
func splitOptions(text string) ([]string, error) {
	var words []string
	var quote rune // the one that is open
	inWord := false
	for _, c := range text {
		if quote == 0 && unicode.IsSpace(c) {
			inWord = false
			continue
		}
		if !inWord {
			words, inWord = append(words, ""), true
		}
		switch {
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote != 0 && c == quote:
			quote = 0
		default:
			words[len(words)-1] += string(c)
		}
	}
	if quote != 0 {
		return nil, errors.New("a quote is not closed")
	}
	return words, nil
}
