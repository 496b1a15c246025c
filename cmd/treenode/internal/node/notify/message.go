package notify

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/treenode/treenode/fsm/tree"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/transport/wire"
)

// The limits of a message. Together they ensure that any one line fits.
const (
	maxMessageBytes = 2000 // Discord accepts 2,000 characters, and the other chats more
	maxListBytes    = 1000
	maxLiteralBytes = 150
)

// compose returns a message with one line for each kind and person, and the events that it covers. Lines that do not
// fit are left for the next message.
func compose(events []event) (text string, covered []event) {
	byLine := func(a, b event) int {
		return cmp.Or(cmp.Compare(a.key.kind, b.key.kind), cmp.Compare(a.person, b.person))
	}
	slices.SortStableFunc(events, byLine)
	start := 0
	for start < len(events) {
		end := start + 1
		for end < len(events) && byLine(events[start], events[end]) == 0 {
			end++
		}
		line := formatLine(events[start:end])
		if len(text)+len(line) > maxMessageBytes {
			break
		}
		text += line + "\n"
		start = end
	}
	return strings.TrimSuffix(text, "\n"), events[:start]
}

// formatLine describes events of one kind and person.
func formatLine(events []event) string {
	var parts []string
	left := events[0].left
	for _, e := range events {
		parts = append(parts, e.text)
		left = min(left, e.left)
	}
	list := formatList(parts, ", ")
	person := literal(cmp.Or(events[0].person, "unknown user"))
	switch events[0].key.kind {
	case idleNotice:
		return fmt.Sprintf("%s: your GPUs are idle, and another job waits. Unless they do some work, you lose them in %d min. To keep them: %s",
			person, max(0, left/time.Minute), list)
	case deadNode:
		return fmt.Sprintf("Administrators: no response for %d minutes from node %s. The cluster stops unless most of its voters run. See `treenode doctor`.",
			deadAfter/time.Minute, formatList(parts, ", node "))
	case fullDisk:
		return "Administrators: the disk of node " + list + ". Free some space, and see `treenode doctor --data-dir DIR` there."
	case expiringCertificate:
		return "Administrators: " + list + ". To renew it, see `treenode doctor`."
	case silentHost:
		return "Administrators: no heartbeats arrive from " + list + ". No new job starts there. See `treenode doctor`."
	case networkFault:
		return "Administrators: " + list + " machines fell silent at once. Check the power and the network, and see `treenode doctor`."
	case brokenGPU:
		return "Administrators: a GPU fault has taken " + formatBrokenGPUs(events) + " out of service. For the remedy, see `treenode doctor`."
	case vanishedGPU:
		return "Administrators: the agent no longer finds " + list + ". Unless that was intended, run `lspci` and `dmesg` on the machine."
	case failedBackup:
		return "Administrators: the automatic backup of node " + list + " has failed. For the cause, see `treenode doctor`."
	default:
		return person + ": " + formatJobs(events)
	}
}

// formatList joins as many parts as fit, and counts the others.
func formatList(parts []string, separator string) string {
	size := 0
	for i, part := range parts {
		size += len(part) + len(separator)
		if size > maxListBytes {
			return fmt.Sprintf("%s%sand %d more", strings.Join(parts[:i], separator), separator, len(parts)-i)
		}
	}
	return strings.Join(parts, separator)
}

// formatBrokenGPUs counts a machine's GPUs that have the same fault, as all of them do after a bad upgrade of the driver.
func formatBrokenGPUs(events []event) string {
	type group struct{ machine, fault string }
	groups := map[group][]string{}
	for _, e := range events {
		g := group{e.machine, e.fault}
		groups[g] = append(groups[g], e.text)
	}
	var parts []string
	for g, names := range groups {
		subject := names[0]
		if len(names) > 1 {
			subject = fmt.Sprintf("%d GPUs of %s", len(names), g.machine)
		}
		parts = append(parts, subject+" ("+g.fault+")")
	}
	slices.Sort(parts)
	return formatList(parts, ", ")
}

// formatJobs describes one person's ended jobs, name by name. Successes come last, because a long list is shortened.
func formatJobs(events []event) string {
	byName := map[string][]*wire.Job{}
	for _, e := range events {
		byName[e.job.Name] = append(byName[e.job.Name], e.job)
	}
	var failures, successes []string
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		jobs := byName[name]
		part := formatSweep(name, jobs)
		if slices.ContainsFunc(jobs, func(j *wire.Job) bool { return j.State != wire.JobDone }) {
			failures = append(failures, part)
		} else {
			successes = append(successes, part)
		}
	}
	return formatList(slices.Concat(failures, successes), "; ") + "."
}

func formatJob(j *wire.Job) string {
	text := "job " + literal(cmp.Or(j.Name, j.ID)) + " has ended: " + j.State
	if j.Reason != "" {
		text += ", " + literal(j.Reason)
	}
	return text + " (see `treenode logs " + j.ID + "`)"
}

// plainName matches the names that are safe in a command that somebody pastes into a shell.
var plainName = lazyregexp.New(`^\w[\w.=-]{0,63}$`)

func formatSweep(name string, jobs []*wire.Job) string {
	if len(jobs) == 1 {
		return formatJob(jobs[0])
	}
	counts := map[string]int{}
	for _, j := range jobs {
		counts[j.State]++
	}
	var outcomes []string
	for state := range tree.JobState(tree.NumJobStates) {
		if n := counts[state.String()]; n > 0 {
			outcomes = append(outcomes, fmt.Sprintf("%d %s", n, state))
		}
	}
	subject, command := "jobs", "treenode jobs"
	if name != "" {
		subject += " named " + literal(name)
	}
	if plainName.MatchString(name) {
		command += " " + name
	}
	return fmt.Sprintf("%d %s have ended: %s (see `%s`)", len(jobs), subject, strings.Join(outcomes, ", "), command)
}

// lookalikes replaces what can mention somebody, make a link, or end a code span. The chats share no way to escape these:
// Slack has <!channel> and HTML entities, Google Chat <users/all>, Mattermost @channel, and Discord @everyone.
var lookalikes = strings.NewReplacer("<", "‹", ">", "›", "@", "＠", "&", "＆", "`", "'", `\`, "＼", "://", "：//")

// literal returns somebody's text as a short code span on one line.
func literal(text string) string {
	var b strings.Builder
	for _, r := range lookalikes.Replace(text) {
		if b.Len() >= maxLiteralBytes {
			b.WriteString("…")
			break
		}
		if !unicode.IsPrint(r) {
			r = ' '
		}
		b.WriteRune(r)
	}
	return "`" + cmp.Or(strings.TrimSpace(b.String()), "?") + "`"
}
