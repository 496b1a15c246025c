package input

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"strings"

	"github.com/treenode/treenode/internal/lazyregexp"
)

// Block is a block of a PEM file.
type Block struct {
	*pem.Block
	// File and Line are where it begins.
	File string
	Line int
}

// Refuse is an error about the block.
func (b Block) Refuse(format string, args ...any) error {
	return refuse(b.File, b.Line, format, args...)
}

// label is what blocks are called whose loss would do harm.
const label = `\s*[A-Z0-9 ]*(?:CERTIFICATE|CRL|KEY|PKCS7|CMS)`

var (
	// boundary is a line that begins or ends a block.
	boundary = lazyregexp.New(`^-----(BEGIN|END) ([^-]+(?:-[^-]+)*)-----$`)
	// nearly is a line that was one. The words alone are no sign: people write them
	// above what they explain.
	nearly = lazyregexp.New(`(?i)\p{Pd}\s*\p{Pd}\s*(?:BEGIN|END)` + label + `\b|\b(?:BEGIN|END)` + label + `\s*\p{Pd}\s*\p{Pd}`)
	// unbroken is where files were joined of which the first had no last newline.
	unbroken = lazyregexp.New(`(-----END [^-\n]+-----)[ \t]*(-----BEGIN )`)
)

// PEM is all blocks of a PEM file, of which there must be one. Text between them is
// allowed; a block that can't be read, or whose first or last line is damaged, is an
// error, never left out.
func PEM(name string, content []byte) ([]Block, error) {
	if len(content) > 1 && content[0] == 0x30 && content[1] >= 0x80 {
		return nil, refuse(name, 0, "it is DER, and PEM is needed: openssl x509 -inform DER turns a certificate into it")
	}
	text, err := decoded(content) // what stands between the blocks may be in any code page
	if err != nil {
		return nil, refuse(name, 0, "%w", err)
	}
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, refuse(name, 0, "it is not a PEM file: it is binary")
	}
	text = bytes.ReplaceAll(text, []byte(mark), nil)
	text = unbroken.ReplaceAll(text, []byte("$1\n$2"))
	var all []Block
	var open *Block // that has begun, its type in it
	var lines strings.Builder
	number := 0
	for line := range strings.SplitSeq(string(text), "\n") {
		number++
		line = Trim(line)
		edge := boundary.FindStringSubmatch(line)
		switch {
		case edge == nil && nearly.MatchString(line):
			return nil, refuse(name, number, "the line that begins or ends a block is damaged: %q", short(line))
		case edge == nil && open == nil:
			continue
		case edge == nil:
		case edge[1] == "BEGIN" && open != nil:
			return nil, open.Refuse("the block has no end: another one begins in line %d", number)
		case edge[1] == "BEGIN":
			open = &Block{File: name, Line: number, Block: &pem.Block{Type: edge[2]}}
			lines.Reset()
		case open == nil:
			return nil, refuse(name, number, "a block ends that has not begun")
		case edge[2] != open.Type:
			return nil, refuse(name, number, "a %s ends, and a %s has begun", edge[2], open.Type)
		}
		fmt.Fprintln(&lines, line)
		if edge == nil || edge[1] == "BEGIN" {
			continue
		}
		if open.Block, _ = pem.Decode([]byte(lines.String())); open.Block == nil {
			return nil, open.Refuse("the %s can't be read: its lines are damaged", edge[2])
		}
		all, open = append(all, *open), nil
	}
	if open != nil {
		return nil, open.Refuse("the block has no end")
	}
	if len(all) == 0 {
		return nil, refuse(name, 0, "it is not a PEM file: no block begins in it")
	}
	return all, nil
}

// short keeps a line from blowing up an error.
func short(line string) string {
	const most = 60
	if len(line) <= most {
		return line
	}
	return strings.ToValidUTF8(line[:most], "") + "…"
}
