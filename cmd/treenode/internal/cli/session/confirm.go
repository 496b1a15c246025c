package session

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/remote"
)

// Confirm asks the user a yes/no question. The default is no.
func (s *Session) Confirm(question string) bool {
	s.StopProgress()
	if remote.InputHoldsToken(s.Cmd) {
		fmt.Fprintln(s.Cmd.ErrOrStderr(), `cannot ask for confirmation, because "--token-file -" takes standard input; add --yes`)
		return false
	}
	fmt.Fprint(s.Cmd.OutOrStdout(), question+" [y/N] ")
	answer, err := bufio.NewReader(s.Cmd.InOrStdin()).ReadString('\n')
	if answer = strings.ToLower(strings.TrimSpace(answer)); err != nil && answer == "" {
		fmt.Fprintln(s.Cmd.OutOrStdout())
	}
	return answer == "y" || answer == "yes"
}
