package nvsmi

import (
	"context"
	"strings"
)

// Activity is a quick reading of a card.
type Activity struct {
	// Busy is set if the card has run a kernel or accessed its memory in the driver's last sample period, which
	// lasts from 1/6 to 1 second, or if the driver does not tell, as in MIG mode.
	Busy bool
	// UsedMiB is -1 if the card reports no memory of its own.
	UsedMiB int64
}

// Activity returns the activity of the cards that respond, by address. It asks only for fields that old drivers know
// too, because nvidia-smi rejects a query with an unknown one.
func (r *Runner) Activity(ctx context.Context) (map[string]Activity, error) {
	ctx, cancel := r.withTimeout(ctx)
	defer cancel()
	out, err := r.output(ctx, "--query-gpu=pci.bus_id,utilization.gpu,utilization.memory,memory.used", "--format=csv,noheader,nounits")
	if err != nil {
		return nil, err
	}
	cards := map[string]Activity{}
	for line := range strings.Lines(out) {
		fields := strings.Split(line, ",")
		if address := parseAddress(fields[0]); address != "" && len(fields) == 4 {
			busy := parseNumber(fields[1], -1) != 0 || parseNumber(fields[2], -1) != 0
			cards[address] = Activity{Busy: busy, UsedMiB: parseNumber(fields[3], -1)}
		}
	}
	if len(cards) == 0 {
		return nil, outputError(out)
	}
	return cards, nil
}
