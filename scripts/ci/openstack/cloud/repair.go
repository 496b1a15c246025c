package cloud

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const (
	// repairPage is the page of the manual that has the repair of Nova's claims.
	repairPage = "docs/operating/backup.md"
	// exampleTime is the time in those commands that the reader replaces.
	exampleTime = "2027-01-04T09:00:00Z"
)

var repairBlock = regexp.MustCompile("(?s)```sh played by \\.ci/run cloud\n(.*?) *```")

// repairCommands returns the manual's commands for a backup that was made after since.
func repairCommands(since time.Time) (string, error) {
	text, err := os.ReadFile(repairPage)
	if err != nil {
		return "", err
	}
	var blocks strings.Builder
	for _, block := range repairBlock.FindAllSubmatch(text, -1) {
		blocks.Write(block[1])
	}
	commands := blocks.String()
	if strings.Count(commands, exampleTime) != 1 {
		return "", fmt.Errorf("the commands for Nova in %s do not have %q once", repairPage, exampleTime)
	}
	return strings.Replace(commands, exampleTime, since.UTC().Format(time.RFC3339), 1), nil
}

// repair runs the manual's commands. Like an operator's shell, it continues after a command's failure:
// Nova's exit codes are not 0 for every success, and nova-compute may release a claim first.
// So the caller must check the effect. The output goes to repair.log.
func (s *cloud) repair(ctx context.Context, since time.Time) error {
	commands, err := repairCommands(since)
	if err != nil {
		return err
	}
	// The arguments are the directory for the files, and the command line of nova-manage.
	const prelude = `cd "$0" || exit
exec &>log/repair.log
PATH=$PWD/bin:$PATH
manage=("$@")
nova-manage() { "${manage[@]}" "$@"; }
`
	program, err := filepath.Abs(s.treenode)
	if err != nil {
		return err
	}
	if err := errors.Join(os.Mkdir(s.path("bin"), 0o700), os.Symlink(program, s.path("bin/treenode"))); err != nil {
		return err
	}
	shell := []string{"bash", "-c", prelude + commands, s.Dir}
	return run(ctx, s.operatorEnv(), append(shell, s.program("nova", "manage")...)...)
}

// operatorEnv returns the variables with which the commands openstack and treenode log in as the administrator.
func (s *cloud) operatorEnv() []string {
	return []string{
		"OS_AUTH_URL=http://" + s.At("keystone") + "/v3", "OS_USERNAME=admin", "OS_PASSWORD=" + s.Password,
		"OS_PROJECT_NAME=admin", "OS_USER_DOMAIN_ID=default", "OS_PROJECT_DOMAIN_ID=default",
		"TREENODE_ENDPOINTS=" + strings.Join(s.nodes.Endpoints(), ","), "XDG_CONFIG_HOME=" + s.path("config"),
	}
}
