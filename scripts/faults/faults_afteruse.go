package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/scripts/faults/check"
	"github.com/treenode/treenode/scripts/stage"
	"github.com/treenode/treenode/transport/wire"
)

const (
	boardClass   = "CUSTOM_BOARD"
	labBoards    = 5
	labAddresses = "192.0.2.1-192.0.2.3"
	addressRest  = 5 * time.Second
	// clockMargin is how far the cluster's time may jump at an election.
	clockMargin = 2 * time.Second
	// afterUseDuration outlasts the leases of the first jobs that are killed, and the cleanings that follow.
	afterUseDuration = 3 * holdersLease
	// usesFile is what check.Uses reads. Each line is appended in one write, so their order is that of the events.
	usesFile = "uses"
)

// useScript returns a script that logs its use of some things when it begins, and again when it ends.
func useScript(event, things string) string {
	return `log() { for t in $(echo "` + things + `" | tr , ' '); do echo "` + event + ` $t $0 $(date +%s%N)" >>` + usesFile + `; done; }; log; sleep "$1"; log`
}

// runAfterUse lets jobs take turns on boards and addresses. The jobs and the cleaners keep a log of what they really do,
// and that log alone is judged.
func runAfterUse(ctx context.Context, r *run, record recordFunc) error {
	b := record(false, "jobs and cleaners share the boards and addresses of another cluster")
	return withHolderTest(ctx, r, "after-use", func(h *holderTest) error {
		if err := h.createLab(ctx); err != nil {
			return err
		}
		var uses check.UseReport
		until := time.Now().Add(afterUseDuration)
		err := h.amidFaults(ctx, addressRest, func() (done bool, _ error) {
			log, err := os.ReadFile(filepath.Join(h.dir, usesFile))
			if err != nil {
				return false, err
			}
			if uses, err = check.Uses(string(log), addressRest-clockMargin); err != nil {
				return false, err
			}
			reused := uses.AfterCleaning > 0 && uses.AfterRest > 0
			if len(uses.Findings) > 0 || (reused && time.Now().After(until)) {
				return true, nil
			}
			if time.Since(until) > stage.WaitTimeout {
				r.addFinding("thing is not given out again", "got %d uses after a cleaning and %d after a rest, want some of each", uses.AfterCleaning, uses.AfterRest)
				return true, nil
			}
			return false, errors.Join(h.fillLab(), h.repairBoards(ctx))
		})
		r.findings = append(r.findings, uses.Findings...)
		b.What += fmt.Sprintf(": %d uses after a cleaning, %d after a rest", uses.AfterCleaning, uses.AfterRest)
		return err
	})
}

func (h *holderTest) createLab(ctx context.Context) error {
	if _, err := h.fleet.Client.CreateResourceClass(ctx, boardClass); err != nil {
		return err
	}
	providers := []client.PopulateProvider{
		{Name: "network", Inventories: map[string]client.Inventory{"IPV4_ADDRESS": {IDs: labAddresses, AfterUse: addressRest.String()}}},
	}
	for i := range labBoards {
		providers = append(providers, client.PopulateProvider{
			Name: "board-" + strconv.Itoa(i), Inventories: map[string]client.Inventory{boardClass: {Total: 1, AfterUse: "clean"}},
		})
	}
	if _, err := h.fleet.Client.Populate(ctx, providers...); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(h.dir, usesFile), nil, 0o600)
}

// fillLab replaces the jobs and cleaners that have ended. So many run that some always wait.
func (h *holderTest) fillLab() error {
	const each = 3
	var err error
	for err == nil && h.count("board") < each {
		err = h.begin(&holder{role: "board"}, useScript(check.Soiled, "$TREENODE_PROVIDERS"), time.Second, "--find", boardClass+"=1")
	}
	for err == nil && h.count("address") < each {
		err = h.begin(&holder{role: "address"}, useScript(check.Used, "$TREENODE_IDS_IPV4_ADDRESS"), time.Second, "--find", "IPV4_ADDRESS=1")
	}
	for err == nil && h.count("cleaner") < each {
		process, script := &holder{role: "cleaner"}, `sleep "$1"; echo "`+check.Cleaned+` $TREENODE_PROVIDERS $0 0" >>`+usesFile
		if h.random.IntN(4) == 0 {
			process.exitCode, script = 1, `sleep "$1"; exit 1`
		}
		err = h.begin(process, script, time.Second, "--dirty", "--find", boardClass+"=1")
	}
	return err
}

// repairBoards is the operator, who cleans a board by hand after a failed cleaning, since cleaners skip it for a minute.
func (h *holderTest) repairBoards(ctx context.Context) error {
	for left, err := range h.fleet.Client.ConsumersOf(ctx, client.ConsumerFilter{Type: wire.TypeCleanFailed}) {
		if err != nil {
			return err
		}
		board, err := h.fleet.Client.Provider(ctx, left.Allocations[0].Provider)
		if err != nil {
			return err
		}
		log, err := os.OpenFile(filepath.Join(h.dir, usesFile), os.O_WRONLY|os.O_APPEND, 0)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(log, check.Cleaned, board.Name, "operator", 0)
		if err := errors.Join(err, log.Close()); err != nil {
			return err
		}
		_, err = h.fleet.Client.Txn(ctx, wire.Txn{Ops: []wire.Op{{ReleaseClean: &wire.Release{Consumers: []string{left.UUID}}}}})
		if err != nil && client.CodeOf(err) != wire.CodeConsumerNotFound { // a cleaner may have been faster
			return err
		}
	}
	return nil
}
