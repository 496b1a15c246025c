package statuscmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/cmd/treenode/internal/cli/render"
	"github.com/treenode/treenode/cmd/treenode/internal/treeview"
	"github.com/treenode/treenode/internal/phrase"
	"github.com/treenode/treenode/transport/wire"
)

// countedPools lists the shares of each pool without ids, and then what is free.
func (s screen) countedPools() string {
	rows := [][]string{s.poolHeader("AMOUNT")}
	for i := range s.Pools {
		p := &s.Pools[i]
		if p.IDs != "" {
			continue
		}
		cells := s.shareCells(p)
		if s.showsEveryone() {
			cells = append(cells, []string{freeAmount(p), poolState(p)})
		}
		for _, row := range cells {
			rows = append(rows, slices.Concat(poolCells(p), row))
		}
	}
	return s.poolTable(rows)
}

// numberedPools gives each pool of ids one row with its ranges and a bar, and lists the holders below it.
func (s screen) numberedPools() string {
	rows := [][]string{s.poolHeader("IDS")}
	for i := range s.Pools {
		p := &s.Pools[i]
		if p.IDs == "" {
			continue
		}
		ranges := p.IDs
		if !s.wide {
			ranges = treeview.ShortRanges(ranges)
		}
		state := treeview.Bar(p.Used, p.Capacity) + " " + freeAmount(p) + " " + poolState(p)
		rows = append(rows, append(poolCells(p), ranges, state))
		for _, row := range s.shareCells(p) {
			rows = append(rows, slices.Concat([]string{"", ""}, row))
		}
	}
	return s.poolTable(rows)
}

func (s screen) omittedPools() string {
	if s.OmittedPools == 0 {
		return ""
	}
	return "and " + phrase.Count(s.OmittedPools, "more pool") + "\n"
}

func (s screen) showsEveryone() bool { return s.filter.OwnerFilter == client.OwnerFilter{} }

// poolHeader returns the header of a table of pools, given the title of its third column.
func (s screen) poolHeader(third string) []string {
	if s.filter.Free {
		return []string{"POOL", "CLASS", third, "STATE"}
	}
	return append([]string{"POOL", "CLASS", third, "USER", "RUNNING", "ENDS"}, s.claimHeader()...)
}

func (s screen) poolTable(rows [][]string) string {
	if len(rows) == 1 {
		return ""
	}
	return s.table(rows)
}

func poolCells(p *wire.PoolStatus) []string {
	return []string{p.Name, strings.TrimPrefix(p.ResourceClass, "CUSTOM_")}
}

// shareCells returns a row for each part of a pool that is not free, from the third column on.
func (s screen) shareCells(p *wire.PoolStatus) (rows [][]string) {
	count := func(n int64) string {
		if p.IDs != "" {
			return "(" + phrase.Count(n, "id") + ")" // a bare number would look like an id
		}
		return render.Number(n)
	}
	listed := int64(0)
	for i := range p.Shares {
		share := &p.Shares[i]
		listed += share.Amount
		rows = append(rows, slices.Concat([]string{s.shareCell(share)}, s.holderCells(&share.Holder, true), s.claimCells(&share.Holder, true)))
	}
	if p.More && s.showsEveryone() {
		rows = append(rows, []string{count(p.Used - listed), "other claims"})
	} else if p.More {
		rows = append(rows, []string{"", "and more claims"})
	}
	if p.Reserved > 0 && s.showsEveryone() && !s.filter.Free {
		rows = append(rows, []string{count(p.Reserved), "reserved for waiting jobs"})
	}
	return rows
}

// shareCell returns the amount of a share, or its first ids and the number of the others.
func (s screen) shareCell(share *wire.PoolShare) string {
	const maxShown = 2
	if share.IDs == "" {
		return render.Number(share.Amount)
	}
	ids := strings.Split(share.IDs, ",")
	if !s.wide {
		ids = ids[:min(len(ids), maxShown)]
	}
	text := strings.Join(ids, ",")
	if more := share.Amount - int64(len(ids)); more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

func freeAmount(p *wire.PoolStatus) string {
	return fmt.Sprintf("%d of %d", max(0, p.Capacity-p.Used-p.Reserved), p.Capacity)
}

func poolState(p *wire.PoolStatus) string {
	if p.Reason != "" {
		return "out of service: " + p.Reason
	}
	return "free"
}
