package statuscmd

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/gpu"
	"github.com/treenode/treenode/internal/jobid"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// screen formats one status.
type screen struct {
	*wire.Status
	filter client.StatusFilter
	layout
}

// layout describes the output. A width or height of 0 means no limit.
type layout struct {
	wide          bool
	width, height int
}

// format returns the text of a status that was requested with the filter.
func format(status *wire.Status, filter client.StatusFilter, l layout) string {
	if l.wide {
		l.width = 0
	}
	s := screen{status, filter, l}
	gpus := s.gpus()
	if len(s.Hosts) == 0 && (len(s.Pools) == 0 || s.filter.Free) && len(s.Things) == 0 {
		gpus = s.emptyMessage() + "\n"
	}
	join := func(sections ...string) string {
		return strings.Join(slices.DeleteFunc(sections, func(text string) bool { return text == "" }), "\n")
	}
	resources := join(gpus, s.summary(), s.things(), s.others(), s.unclaimed(), s.countedPools(), s.numberedPools(), s.omittedPools())
	return fitLines(resources, join(s.waiting()+s.waitingOutside(), s.notes()), l.height)
}

func (s screen) emptyMessage() string {
	switch f := s.filter; {
	case f.Free:
		return "No GPU is free."
	case f.Idle && s.LeaderError != "":
		return "It is not known which GPUs are idle."
	case f.Idle:
		return "No claimed GPU is idle."
	case f.Mine:
		return "You have no GPU and no share of a pool."
	case f.User != "":
		return treeview.Printable(f.User) + " has no GPU and no share of a pool."
	case len(f.Hosts) > 0:
		return "There are no GPUs or shared pools there."
	}
	return `There are no GPUs or shared pools. "treenode agent" publishes a host's GPUs; "treenode tree" shows everything else.`
}

// summaryOnly reports whether the hosts are too many to list, and the user asked for no particular ones.
func (s screen) summaryOnly() bool {
	f := s.filter
	return s.OmittedHosts > 0 && f.Limit == 0 && len(f.Hosts) == 0 && !f.Free && !f.Idle && f.OwnerFilter == client.OwnerFilter{}
}

func (s screen) gpus() string {
	if len(s.Hosts) == 0 || s.summaryOnly() {
		return ""
	}
	rows := [][]string{slices.Concat([]string{"HOST", "GPU", "MODEL", "USER", "RUNNING", "ENDS", "IN USE"}, s.claimHeader())}
	if s.filter.Free {
		rows[0] = []string{"HOST", "GPU", "MODEL", "STATE"}
	}
	for _, h := range s.Hosts {
		for _, g := range group(h.GPUs) {
			rows = append(rows, append([]string{h.Name, s.gpuCell(g), render.OrDash(g[0].Model)}, s.stateCells(g)...))
			for _, other := range g[0].Others() {
				rows = append(rows, slices.Concat(
					[]string{h.Name, s.gpuCell(g), render.OrDash(g[0].Model)}, s.holderCells(&other, false), []string{s.usage(g)}, s.claimCells(&other, false)))
			}
		}
		if h.Omitted > 0 {
			rows = append(rows, []string{h.Name, fmt.Sprintf("and %d more", h.Omitted)})
		}
	}
	return s.table(rows)
}

// group collects the GPUs that share a row, in the order of each row's first GPU.
func group(gpus []wire.GPUStatus) [][]wire.GPUStatus {
	type key struct {
		model, state, reason, consumer string
		pid                            int64
		others                         string
		idle                           bool
	}
	var groups [][]wire.GPUStatus
	rowOf := map[key]int{}
	for _, g := range gpus {
		k := key{model: g.Model, state: g.State, reason: g.Reason, idle: g.Usage != nil && g.Usage.IdleSince != nil}
		if g.Holder != nil {
			k.consumer, k.pid = g.Holder.Consumer, g.Holder.PID
		}
		if g.Reservation != nil {
			k.consumer = g.Reservation.ID
		}
		for _, other := range g.Others() {
			k.others += strconv.FormatInt(other.PID, 10) + " "
		}
		row, ok := rowOf[k]
		if !ok {
			row = len(groups)
			rowOf[k] = row
			groups = append(groups, nil)
		}
		groups[row] = append(groups[row], g)
	}
	return groups
}

// maxIndicesWidth limits the column GPU, except with -o wide.
const maxIndicesWidth = 24

// gpuCell names the GPUs of a row, or counts them if their names are too long.
func (s screen) gpuCell(gpus []wire.GPUStatus) string {
	if text := indices(gpus); s.wide || len(gpus) == 1 || len(text) <= maxIndicesWidth {
		return text
	}
	var count int64
	for _, g := range gpus {
		count += g.Count
	}
	return render.Number(count) + "x"
}

// indices formats GPU indices as ranges: "0-3,6" for whole GPUs, and "4:0-2" for parts of GPU 4. Two
// units of a provider with several GPUs are "2x".
func indices(gpus []wire.GPUStatus) string {
	var parts []string
	card, first, last := "", 0, -2 // the card and index range of the most recent element of parts
	for _, g := range gpus {
		prefix := g.Index[:strings.IndexByte(g.Index, ':')+1]
		n, err := strconv.Atoi(g.Index[len(prefix):])
		switch {
		case g.Index == "" || g.Count != 1:
			parts = append(parts, strings.TrimSpace(fmt.Sprintf("%dx %s", g.Count, g.Index)))
			last = -2
		case err != nil || n < 0:
			parts = append(parts, g.Index)
			last = -2
		case prefix == card && n == last+1:
			parts[len(parts)-1] = fmt.Sprintf("%s%d-%d", card, first, n)
			last = n
		default:
			parts = append(parts, g.Index)
			card = prefix
			first = n
			last = n
		}
	}
	return strings.Join(parts, ",")
}

// stateCells returns a row's cells from the USER column to the end.
func (s screen) stateCells(gpus []wire.GPUStatus) []string {
	g := gpus[0]
	switch {
	case g.Holder != nil:
		claimed, usage := g.State != wire.GPUUnclaimed, s.usage(gpus)
		if claimed && len(g.Others()) > 0 {
			usage = "-" // the measurement is of the whole GPU, and goes with the other process
		}
		cells := slices.Concat(s.holderCells(g.Holder, claimed), []string{usage}, s.claimCells(g.Holder, claimed))
		if g.Reason != "" {
			cells = append(cells, "(out of service: "+gpu.WithoutRemedy(g.Reason)+")")
		}
		return cells
	case g.Reservation != nil && g.Reservation.Stopping:
		return []string{"released; its job is stopping"}
	case g.Reservation != nil:
		return []string{"reserved for " + cmp.Or(g.Reservation.User, "a waiting job") + s.expected(g.Reservation.ExpectedStart)}
	case g.State == wire.GPUOutOfService:
		return []string{"out of service: " + gpu.WithoutRemedy(g.Reason)}
	}
	return []string{g.State}
}

// holderCells returns USER, RUNNING and ENDS.
func (s screen) holderCells(h *wire.StatusHolder, claimed bool) []string {
	ends := "never"
	switch {
	case !claimed:
		ends = "no claim"
	case h.Leftover && h.Until == nil:
		ends = "when cleaned"
	case h.GraceUntil != nil && h.GraceUntil.After(s.Now):
		ends = "in " + duration(h.GraceUntil.Sub(s.Now)) + " (grace)"
	case h.Until != nil && h.Until.After(s.Now):
		ends = "in " + duration(h.Until.Sub(s.Now))
	case h.Until != nil:
		ends = "now"
	case h.LeaseSeconds > 0:
		ends = "on exit"
	}
	if h.StopsAt != nil {
		ends = s.stopText(h, ends)
	}
	if h.IdleStopAt != nil {
		ends += ", or in " + duration(max(time.Minute, h.IdleStopAt.Sub(s.Now))) + " if idle"
	}
	return []string{cmp.Or(h.User, "unknown"), duration(s.Now.Sub(h.Since)), ends}
}

// stopText returns ENDS for a job whose SIGTERM is known. claimEnds describes the end of its claim.
func (s screen) stopText(h *wire.StatusHolder, claimEnds string) string {
	text := "stopping"
	if h.StopsAt.After(s.Now) {
		text = "in " + duration(h.StopsAt.Sub(s.Now))
	}
	switch {
	case h.StopsWith != "":
		return text + " (with " + jobid.Of(h.StopsWith) + ")"
	case h.LeaseSeconds == 0 && text != claimEnds:
		return text + " (claim: " + claimEnds + ")"
	}
	return text
}

func (s screen) claimHeader() []string {
	if s.wide {
		return []string{"PROJECT", "CLAIM", "COMMAND"}
	}
	return []string{"ID", "COMMAND"}
}

// claimCells returns the cells below claimHeader.
func (s screen) claimCells(h *wire.StatusHolder, claimed bool) []string {
	id := cmp.Or(h.JobID, jobid.Of(h.Consumer))
	if h.Leftover { // no command takes its ID, and the UUIDs of leftovers can begin alike
		id = ""
	}
	command := label(cmp.Or(jobid.JobName(h.Name, id), h.JobName), h.Command)
	if h.PID != 0 && (!claimed || s.wide) {
		command = strings.TrimSpace(fmt.Sprintf("%s (pid %d)", command, h.PID))
	}
	if s.wide {
		return []string{render.OrDash(h.Project), render.OrDash(cmp.Or(h.Consumer, h.JobID)), render.OrDash(command)}
	}
	return []string{render.OrDash(id), render.OrDash(command)}
}

func label(name, command string) string {
	if name != "" && command != "" {
		return command + " [" + name + "]"
	}
	return cmp.Or(command, name)
}

// usage returns the mean memory and utilization per GPU, and the age of the oldest stale measurement. For
// idle GPUs, the shortest idle time replaces the utilization.
func (s screen) usage(gpus []wire.GPUStatus) string {
	var memory, measured, utilization, utilized int64
	var age, idle time.Duration
	for _, g := range gpus {
		if g.Usage == nil {
			continue
		}
		memory, measured = memory+g.Usage.MemoryMiB, measured+1
		if u := g.Usage.Utilization; u != nil {
			utilization, utilized = utilization+*u, utilized+1
		}
		if since := g.Usage.IdleSince; since != nil {
			idle = min(cmp.Or(idle, s.Now.Sub(*since)), s.Now.Sub(*since))
		}
		if g.Usage.Stale {
			age = max(age, s.Now.Sub(g.Usage.At))
		}
	}
	if measured == 0 {
		return "-"
	}
	text := fmt.Sprintf("%d GiB", (memory/measured+512)/1024)
	if memory/measured < 1024 {
		text = fmt.Sprintf("%d MiB", memory/measured)
	}
	if idle > 0 {
		text += ", idle " + duration(idle)
	} else if utilized > 0 {
		text += fmt.Sprintf(", %d%%", (utilization+utilized/2)/utilized)
	}
	if age > 0 {
		text += " (" + duration(age) + " ago)"
	}
	return text
}

// duration formats d, omitting the seconds if it is a minute or more.
func duration(d time.Duration) string {
	if d >= time.Minute {
		d = d.Round(time.Minute)
	}
	return render.Duration(max(d, 0))
}

// summary counts the GPUs if some hosts are not listed.
func (s screen) summary() string {
	if s.OmittedHosts == 0 {
		return ""
	}
	rows := [][]string{{"MODEL", "GPUS", "FREE", "RESERVED", "CLAIMED", "NO CLAIM", "OUT OF SERVICE"}}
	for _, m := range s.Summary.Models {
		rows = append(rows, []string{
			cmp.Or(m.Model, "unknown"), render.Number(m.Total), render.Number(m.Free), render.Number(m.Reserved), render.Number(m.Claimed),
			render.Number(m.Unclaimed), render.Number(m.OutOfService),
		})
	}
	text := s.table(rows)
	if len(s.Summary.Users) > 0 {
		rows = [][]string{{"TOP USERS", "GPUS"}}
		for _, u := range s.Summary.Users {
			rows = append(rows, []string{cmp.Or(u.User, "unknown"), render.Number(u.GPUs)})
		}
		text += "\n" + s.table(rows)
	}
	return text
}

// others lists the claims that have no GPU and no share of a pool.
func (s screen) others() string {
	if len(s.Others) == 0 || s.summaryOnly() {
		return ""
	}
	rows := [][]string{append([]string{"HOST", "HAS", "USER", "RUNNING", "ENDS"}, s.claimHeader()...)}
	for i := range s.Others {
		o := &s.Others[i]
		rows = append(rows, slices.Concat([]string{o.Host, render.Amounts(o.Resources)}, s.holderCells(&o.Holder, true), s.claimCells(&o.Holder, true)))
	}
	if s.OmittedOthers > 0 {
		rows = append(rows, []string{"and " + phrase.Count(s.OmittedOthers, "more claim")})
	}
	return "Without a GPU:\n" + s.table(rows)
}

// unclaimed lists the jobs without a claim that use no GPU.
func (s screen) unclaimed() string {
	if len(s.Unclaimed) == 0 {
		return ""
	}
	rows := [][]string{append([]string{"HOST", "USER", "RUNNING", "ENDS"}, s.claimHeader()...)}
	for _, u := range s.Unclaimed {
		rows = append(rows, slices.Concat([]string{u.Host}, s.holderCells(&u.Holder, false), s.claimCells(&u.Holder, false)))
	}
	return "Other jobs without a claim:\n" + s.table(rows)
}

// hasEndlessClaim reports whether a listed claim has neither an end nor a lease.
func (s screen) hasEndlessClaim() bool {
	endless := func(h *wire.StatusHolder) bool {
		return h != nil && h.Consumer != "" && h.Until == nil && h.LeaseSeconds == 0
	}
	for _, host := range s.Hosts {
		if slices.ContainsFunc(host.GPUs, func(g wire.GPUStatus) bool { return endless(g.Holder) }) {
			return true
		}
	}
	for _, pool := range s.Pools {
		for i := range pool.Shares {
			if endless(&pool.Shares[i].Holder) {
				return true
			}
		}
	}
	return false
}

func (s screen) notes() string {
	lines := s.sparedNotes()
	for _, fault := range render.GPUFaults(s.Hosts) {
		lines = append(lines, treeview.Printable(fault.Problem)+".", "  Remedy: "+treeview.Printable(fault.Remedy)+".")
	}
	if s.OmittedHosts > 0 {
		start := fmt.Sprintf("%d of %d hosts are listed.", len(s.Hosts), s.Summary.Hosts)
		if s.summaryOnly() {
			start = fmt.Sprintf("%d hosts are too many to list.", s.Summary.Hosts)
		}
		lines = append(lines, start+" To select some, name hosts, a rack or a pattern, or use --mine, --user, --free or --limit:",
			"  "+phrase.ShellCommand("treenode status", []string{s.Hosts[0].Name}))
	}
	if s.filter.Mine && s.hasEndlessClaim() {
		lines = append(lines, `Note: "claim release --mine" keeps the claims that never end. Release those by their IDs.`)
	}
	if s.Queue.Incomplete {
		lines = append(lines, "Note: the leader has just changed, so waiting claims may be missing for a few seconds.")
	}
	if s.Stale {
		lines = append(lines, "Note: this status comes from one node's copy of the data, and may be out of date.")
	}
	if s.LeaderError != "" {
		lines = append(lines, "Note: the waiting claims and the IN USE column could not be read from the leader: "+treeview.Printable(s.LeaderError))
	}
	return strings.Join(append(lines, ""), "\n")
}
