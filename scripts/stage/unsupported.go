//go:build !linux

package stage

import (
	"errors"
	"os"
)

func openTUN(string) (*os.File, error) { return nil, errors.ErrUnsupported }

func (*loopDisks) fill(int, int64) error { return errors.ErrUnsupported }
