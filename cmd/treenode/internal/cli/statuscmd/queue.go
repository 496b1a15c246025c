package statuscmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// waiting lists the queue. Unless the screen is wide, a sweep is one row, which describes its next job.
func (s screen) waiting() string {
	if len(s.Queue.Claims) == 0 {
		return ""
	}
	queue := s.Queue
	if !s.wide {
		queue = foldSweeps(queue)
	}
	var rows [][]string
	for i := range queue.Claims {
		c := &queue.Claims[i]
		command, id := label(c.Name, c.Command), "ID "+c.ID
		if c.SweepJobs > 0 && !s.wide {
			command, id = c.Name, sweepSize(c)
		}
		reason := render.WaitReason(c)
		why, start := reason+s.expected(c.ExpectedStart), ""
		if s.width > 0 { // in a column of its own, the start outlasts the end of a long cause
			why, start = reason, strings.TrimPrefix(s.expected(c.ExpectedStart), ", ")
		}
		// A reason that names other jobs or a process would lose those names in its column.
		ownLine := s.width > 0 && (c.Shortage != nil || c.KeptFor != "" || c.Obstacle != nil)
		if ownLine {
			why = ""
		}
		rows = append(rows, []string{
			render.Number(c.Position), cmp.Or(c.User, "unknown"), gpuHours(c.RecentGPUHours), wants(c), duration(s.Now.Sub(c.Since)),
			why, start, command, id,
		})
		if ownLine {
			rows = append(rows, []string{"", reason})
		}
	}
	if queue.Omitted > 0 {
		rows = append(rows, []string{fmt.Sprintf("and %d more", queue.Omitted)})
	}
	text := s.layOut([]string{"PLACE", "USER", "HOURS", "WANTS", "WAITED", "WHY", "START", "COMMAND", "ID"}, rows, "COMMAND,HOURS,WAITED")
	if s.Queue.Order == wire.OrderFair {
		return "Waiting, next to start first (fair order, by recent GPU-hours):\n" + text
	}
	return "Waiting:\n" + text
}

// waitingOutside counts the submitted jobs that the queue lacks.
func (s screen) waitingOutside() string {
	if s.WaitingOutside == 0 {
		return ""
	}
	count := phrase.Count(s.WaitingOutside, "submitted job")
	if s.Queue.Omitted > 0 {
		count = "at least " + count
	}
	return "Waiting outside the queue: " + count + ". \"treenode jobs --all\" lists them.\n"
}

// gpuHours formats a user's recent GPU-hours, with enough digits to tell light users apart.
func gpuHours(hours *float64) string {
	switch {
	case hours == nil:
		return ""
	case *hours < 10:
		return fmt.Sprintf("%.2f GPU-h", *hours)
	}
	return fmt.Sprintf("%.0f GPU-h", *hours)
}

// wants formats what a claim waits for, GPUs first, and where.
func wants(c *wire.QueuedClaim) string {
	var parts []string
	others := maps.Clone(c.Resources)
	if n, ok := others[gpu.Class]; ok {
		parts = append(parts, phrase.Count(n, "GPU"))
		if delete(others, gpu.Class); c.Model != "" {
			parts[0] += " (" + c.Model + ")"
		}
	}
	text := strings.Join(slices.Concat(parts, render.AmountList(others)), ", ")
	if c.Below != "" {
		text += " on " + c.Below
	}
	return text
}

// expected formats an expected start, to follow other text. It returns "" for nil.
func (s screen) expected(start *time.Time) string {
	if start == nil {
		return ""
	}
	return ", starts in " + duration(start.Sub(s.Now))
}
