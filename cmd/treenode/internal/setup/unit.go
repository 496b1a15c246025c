package setup

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// units are also the ones that the packages install.
//
//go:embed units/*.service
var units embed.FS

// needrestartRule keeps needrestart, which Ubuntu runs after every use of apt, from restarting a node whose
// restart was postponed. It is installed as needrestartFile.
//
//go:embed units/needrestart.conf
var needrestartRule []byte

const needrestartFile = "/etc/needrestart/conf.d/treenode.conf"

// unitChecksums identify every unit that a version of join has written, with packageProgram as its
// program. Any other text was edited by the administrator.
var unitChecksums = []string{
	"76a46006f89874455a9250dcbb4a68d6af01bdc25523c3cabe79d429383e6e38",
	"1b917655d8a3abc6aaa91139824e85ebe9a0bf0fcf8510746e38dfc2faacec4d",
	"e6ea0e2da2e69f3323ea9d417c833fa5448116c8192c582ff16d28829cbc28f1",
	"289a67d9f702b2dc42ee056e2d800c51412b4b111f923112e0e2cf24099fc278",
	"b707da613c2f8c82e278c7b9304c9ca80a2c532d46391fac1f3367660cfdd295",
	"641007b71d0ec05f8b8f933061b117b4644653f846ee0fc79c5bd2a2c7f94b96",
	"50cdf8cedc1ca093a8059c49a7259eefd49e1c713a976f75a39916dde028aaee",
	"e0887dcda330af62d1a9b6f4755acff5d52c2d75adf3a003a5d07c1805ed1869",
	"822734fc510dd72018492910cc62b7fb136870715fe7ae66c8dcc682b0a6af6d",
}

// ownUnit returns the path of the unit that join writes. It takes precedence over the package's.
func (s service) ownUnit() string { return s.unitIn(unitDir) }

func (s service) packageUnit() string { return s.unitIn(packageUnitDir) }

// unitIn returns the unit's path, given a directory of system units.
func (s service) unitIn(dir string) string {
	if s == waiterService {
		dir = filepath.Join(filepath.Dir(dir), "user")
	}
	return filepath.Join(dir, s.name+".service")
}

// masked reports whether "systemctl mask" has replaced the service's unit.
func (s service) masked() bool {
	target, _ := os.Readlink(s.ownUnit()) // a unit that is no link is not masked
	return target == os.DevNull
}

func packageInstalled() bool { return exists(agentService.packageUnit()) }

// packageManager returns the command that removes the installed package. Only the rpm has this directory.
func packageManager() string {
	if exists("/usr/share/licenses/treenode") {
		return "dnf"
	}
	return "apt"
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// withProgram returns a unit that runs program in place of either of the usual ones.
func withProgram(unit []byte, program string) []byte {
	for _, old := range []string{packageProgram, localProgram} {
		unit = bytes.ReplaceAll(unit, []byte("="+old+" "), []byte("="+program+" "))
	}
	return unit
}

func isEdited(unit []byte) bool {
	return len(unit) > 0 && !slices.Contains(unitChecksums, checksum(withProgram(unit, packageProgram)))
}

// nextUnit returns the text that makes the service's own unit run program, or nil if the package's
// unit does that. Of a unit that the administrator has edited, only the program changes.
func (s service) nextUnit(current []byte, program string) ([]byte, error) {
	switch {
	case isEdited(current):
		next := withProgram(current, program)
		if !bytes.Contains(next, []byte("="+program+" ")) {
			return nil, fmt.Errorf("the unit file %s runs neither %s nor %s: remove that file, or update the program that it runs yourself", s.ownUnit(), packageProgram, localProgram)
		}
		return next, nil
	case program == packageProgram && packageInstalled():
		return nil, nil
	}
	text, err := units.ReadFile("units/" + s.name + ".service")
	return withProgram(text, program), err
}

// readIfExists is like os.ReadFile, but returns nil for a missing file.
func readIfExists(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return content, err
}

// remove deletes a file or a symbolic link, and reports whether it existed.
func (u *undoLog) remove(path string) (existed bool, err error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	var restore func() error
	if target, err := os.Readlink(path); err == nil {
		restore = func() error { return os.Symlink(target, path) }
	} else if content, err := os.ReadFile(path); err == nil {
		restore = file{path: path, content: content, mode: info.Mode().Perm(), group: noGroup}.place
	} else {
		return false, err
	}
	if err := os.Remove(path); err != nil {
		return false, err
	}
	u.add(restore)
	return true, nil
}
