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
	// File and Line locate the start of the block.
	File string
	Line int
}

// Refuse returns an error located at the block.
func (b Block) Refuse(format string, args ...any) error {
	return errorAt(b.File, b.Line, format, args...)
}

// labelPattern matches the block types that must not be skipped silently.
const labelPattern = `\s*[A-Z0-9 ]*(?:CERTIFICATE|CRL|KEY|PKCS7|CMS)`

var (
	// boundaryPattern matches a block's BEGIN or END line.
	boundaryPattern = lazyregexp.New(`^-----(BEGIN|END) ([^-]+(?:-[^-]+)*)-----$`)
	// corruptBoundaryPattern matches a mangled BEGIN or END line. It requires
	// dashes, because the words alone also occur in comments.
	corruptBoundaryPattern = lazyregexp.New(`(?i)\p{Pd}\s*\p{Pd}\s*(?:BEGIN|END)` + labelPattern + `\b|\b(?:BEGIN|END)` + labelPattern + `\s*\p{Pd}\s*\p{Pd}`)
	// joinedBlocksPattern matches the seam between concatenated files if the first
	// had no final newline.
	joinedBlocksPattern = lazyregexp.New(`(-----END [^-\n]+-----)[ \t]*(-----BEGIN )`)
)

// PEM returns the blocks of a PEM file, which must have at least one. Text between
// blocks is allowed. A block that cannot be decoded, or has a corrupt BEGIN or END
// line, is an error and is never skipped.
func PEM(name string, content []byte) ([]Block, error) {
	if len(content) > 1 && content[0] == 0x30 && content[1] >= 0x80 {
		return nil, errorAt(name, 0, "the file is in DER format, but PEM is needed: convert a certificate with \"openssl x509 -inform DER\"")
	}
	text := decode(content) // text between blocks may be in any code page
	if bytes.IndexByte(text, 0) >= 0 {
		return nil, errorAt(name, 0, "this is a binary file, not a PEM file")
	}
	text = bytes.ReplaceAll(text, []byte(bom), nil)
	text = joinedBlocksPattern.ReplaceAll(text, []byte("$1\n$2"))
	var blocks []Block
	var current *Block // the block being read; only its type is set so far
	var lines strings.Builder
	lineNum := 0
	for line := range strings.SplitSeq(string(text), "\n") {
		lineNum++
		line = Trim(line)
		boundary := boundaryPattern.FindStringSubmatch(line)
		switch {
		case boundary == nil && corruptBoundaryPattern.MatchString(line):
			return nil, errorAt(name, lineNum, "a PEM BEGIN or END line is damaged") // not quoted: it may have a part of a key
		case boundary == nil && current == nil:
			continue
		case boundary == nil:
		case boundary[1] == "BEGIN" && current != nil:
			return nil, current.Refuse("the PEM block has no END line before the next BEGIN in line %d", lineNum)
		case boundary[1] == "BEGIN":
			current = &Block{File: name, Line: lineNum, Block: &pem.Block{Type: boundary[2]}}
			lines.Reset()
		case current == nil:
			return nil, errorAt(name, lineNum, "a PEM END line has no matching BEGIN line")
		case boundary[2] != current.Type:
			return nil, errorAt(name, lineNum, "the END line is for a %s, but the BEGIN line is for a %s", boundary[2], current.Type)
		}
		fmt.Fprintln(&lines, line)
		if boundary == nil || boundary[1] == "BEGIN" {
			continue
		}
		current.Block, _ = pem.Decode([]byte(lines.String()))
		if current.Block == nil {
			return nil, current.Refuse("cannot decode the %s block: its content is not valid PEM", boundary[2])
		}
		blocks = append(blocks, *current)
		current = nil
	}
	if current != nil {
		return nil, current.Refuse("the PEM block has no END line")
	}
	if len(blocks) == 0 {
		return nil, errorAt(name, 0, "this is not a PEM file: it has no BEGIN line")
	}
	return blocks, nil
}
