package lifecycle

import (
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/host/process"
)

// The store also refuses to continue an idle or canceled job, so no test of a whole job would notice a wrong result for those.
func TestOnlyInterruptionsAskForAnotherPart(t *testing.T) {
	for result, want := range map[process.Result]bool{
		{Cause: process.Expired, Code: process.CodeExpired}: true,
		{Cause: process.Lost, Code: process.CodeLost}:       true,
		{Cause: process.Exited, Terminated: true}:           true,
		{Cause: process.Exited}:                             false,
		{Cause: process.Exited, Code: process.CodeExpired}:  false,
		{Cause: process.Exited, Code: codeTerminated}:       false,
		{Cause: process.Canceled, Code: process.CodeLost}:   false,
		{Cause: process.Idle, Code: process.CodeExpired}:    false,
		{Cause: process.OutOfMemory, Code: 137}:             false,
		{Cause: process.Strayed, Code: 137}:                 false,
	} {
		if got := isInterruption(result); got != want {
			t.Errorf("isInterruption(%+v) = %t, want %t", result, got, want)
		}
	}
}
