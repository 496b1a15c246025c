package disk

import "syscall"

// readOnly is ST_RDONLY, the flag of a file system that is mounted read-only.
const readOnly = 1

// SpaceOf returns the space that is available to this user on the file system of
// dir.
func SpaceOf(dir string) (Space, error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return Space{}, err
	}
	block := uint64(s.Bsize) //nolint:gosec // a size
	return Space{Free: s.Bavail * block, Total: s.Blocks * block, ReadOnly: s.Flags&readOnly != 0}, nil
}
