package session

import (
	"context"
	"encoding/json"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/lookup"
	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/transport/wire"
)

// ConditionsFlag is the flag of "claim replace" with which an undo restores conditions. Its value is ClaimConditions in JSON.
const ConditionsFlag = "conditions"

// ClaimConditions has the conditions of a claim by provider name and class.
type ClaimConditions map[string]map[string]wire.Conditions

// NoteConditions reads the conditions of claims that are about to be replaced or released, for the undo hint. The changes
// in a result describe conditions only for people. The hint is optional, so a claim that can't be read in time is skipped.
func (s *Session) NoteConditions(consumers ...string) {
	if s.Format != Formats[0] {
		return
	}
	ctx, cancel := context.WithTimeout(s.Cmd.Context(), lookup.Timeout)
	defer cancel()
	s.notedConditions = map[string]ClaimConditions{}
	for _, consumer := range consumers {
		if id, _ := tree.ParseUUID(consumer); jobid.KindOf(id).IsMarked() { // a job has no conditions
			continue
		}
		c, names, err := lookup.Consumer(ctx, s.Client, consumer)
		if err != nil {
			continue
		}
		noted := ClaimConditions{}
		for _, a := range c.Allocations {
			if len(a.Conditions) == 0 {
				continue
			}
			name := names[a.Provider]
			if name == "" {
				name = s.nameOf(a.Provider)
			}
			noted[name] = a.Conditions
		}
		s.notedConditions[c.UUID] = noted
	}
}

// conditionFlags returns the flags that restore the noted conditions of a consumer.
func (s *Session) conditionFlags(consumer string) []string {
	noted := s.notedConditions[consumer]
	if len(noted) == 0 {
		return nil
	}
	text, _ := json.Marshal(noted) // it has only strings, numbers and booleans
	return []string{"--" + ConditionsFlag, string(text)}
}
