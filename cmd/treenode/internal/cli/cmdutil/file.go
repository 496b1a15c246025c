package cmdutil

import (
	"errors"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/treenode/treenode/cluster/input/document"
	"github.com/treenode/treenode/transport/wire"
)

// MaxFileBytes is the most that is read of a file; as a request it may have
// wire.BodyBytesMax only, but comments and spaces don't count there.
const MaxFileBytes = 8 << 20

// AddFileFlag gives a command the flag -f, which it needs.
func AddFileFlag(cmd *cobra.Command, path *string) {
	cmd.Flags().StringVarP(path, "file", "f", "", "YAML or JSON file; - for standard input")
}

// AddFilesFlag is AddFileFlag for what may be in several files.
func AddFilesFlag(cmd *cobra.Command, paths *[]string) {
	cmd.Flags().StringArrayVarP(paths, "file", "f", nil, "YAML or JSON file; - for standard input; may be given several times")
}

// ReadFile reads one YAML or JSON document into a value of package wire. What the file
// leaves out or has too much is an error that names file, line and key.
func ReadFile(cmd *cobra.Command, path string, into any) error {
	v, err := ReadDocument(cmd, path, MaxFileBytes)
	if err != nil {
		return err
	}
	if err := v.Into(into); err != nil {
		return Usagef("%w", err)
	}
	return nil
}

// ReadDocument reads the document of a file that a flag names. All commands read theirs so.
func ReadDocument(cmd *cobra.Command, path string, bytesMax int) (document.Value, error) {
	var in io.Reader
	name := path
	switch path {
	case "":
		return document.Value{}, Usagef("file: -f FILE is needed")
	case "-":
		in, name = cmd.InOrStdin(), "standard input"
	default:
		f, err := os.Open(path)
		if err != nil {
			return document.Value{}, Usagef("file: %w", err)
		}
		defer f.Close() //nolint:errcheck // it was only read
		in = f
	}
	return ParseDocument(name, in, bytesMax)
}

// ParseDocument reads one YAML or JSON document of at most bytesMax bytes. Errors begin with name.
func ParseDocument(name string, in io.Reader, bytesMax int) (document.Value, error) {
	text, err := io.ReadAll(io.LimitReader(in, int64(bytesMax)+1))
	if err != nil {
		return document.Value{}, Usagef("%s: %w", name, err)
	}
	if len(text) > bytesMax {
		return document.Value{}, Usagef("%s: larger than %d bytes", name, bytesMax)
	}
	v, err := document.Read(name, text, document.OneOf[wire.Op]("operation"), document.OneOf[wire.Precondition]("precondition"),
		document.By(inventoriesIn), document.By(resourcesIn), document.By(limitIn))
	if err != nil {
		return document.Value{}, Usagef("%w", err)
	}
	if v.Empty() {
		return document.Value{}, Usagef("%s: it is empty", name)
	}
	return v, nil
}

// DecodeStrict decodes one document into a value, and rejects unknown keys.
func DecodeStrict(name string, in io.Reader, into any) error {
	v, err := ParseDocument(name, in, MaxFileBytes)
	if err != nil {
		return err
	}
	if err := v.Into(into); err != nil {
		return Usagef("%w", err)
	}
	return nil
}

// ReadSmallFile reads a file, and fails if it is larger than the given number of bytes.
func ReadSmallFile(path string, most int64) ([]byte, error) {
	f, err := os.Open(path) //nolint:gosec // what OS_CACERT names is the operator's choice
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	text, err := io.ReadAll(io.LimitReader(f, most+1))
	if err == nil && int64(len(text)) > most {
		err = errors.New("it is larger than what it should hold")
	}
	return text, err
}
