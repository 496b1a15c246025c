package session

import (
	"bufio"
	"fmt"
	"strings"
)

// Confirm asks the user a yes/no question. The default is no.
func (s *Session) Confirm(question string) bool {
	s.StopProgress()
	fmt.Fprint(s.Cmd.OutOrStdout(), question+" [y/N] ")
	answer, err := bufio.NewReader(s.Cmd.InOrStdin()).ReadString('\n')
	if answer = strings.ToLower(strings.TrimSpace(answer)); err != nil && answer == "" {
		fmt.Fprintln(s.Cmd.OutOrStdout())
	}
	return answer == "y" || answer == "yes"
}
