//go:build !linux

package disk

import "errors"

// SpaceOf is not supported on this platform. A full disk is detected when a write
// fails.
func SpaceOf(string) (Space, error) { return Space{}, errors.ErrUnsupported }
