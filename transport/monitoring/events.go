package monitoring

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/treenode/treenode/cluster"
	"github.com/treenode/treenode/cluster/logstore"
)

// eventMetrics are the metrics derived from a node's events.
type eventMetrics struct {
	proposed          prometheus.Counter
	proposalFailures  *prometheus.CounterVec
	proposal          prometheus.Observer
	commit            prometheus.Observer
	batch             prometheus.Observer
	apply             prometheus.Observer
	applied           prometheus.Counter
	forward           prometheus.Observer
	forwarded         prometheus.Counter
	forwardFailures   prometheus.Counter
	readIndex         prometheus.Observer
	readIndexFailures prometheus.Counter
	snapshot          prometheus.Observer
	snapshotFailures  prometheus.Counter
	restore           prometheus.Observer
	restoreFailures   prometheus.Counter
	leaderChanges     prometheus.Counter
	resignations      *prometheus.CounterVec
	checkpoints       *prometheus.CounterVec
	checkpoint        prometheus.Observer
	scrubs            *prometheus.CounterVec
	scrubDuration     prometheus.Gauge
	scrubAt           prometheus.Gauge
	corruptions       prometheus.Counter
	quarantines       prometheus.Counter
	expiredHolds      prometheus.Counter
	idleStops         prometheus.Counter
	divergences       prometheus.Counter
	failures          prometheus.Counter
	logOperation      *prometheus.HistogramVec
	now               func() time.Time
}

func newEventMetrics(f *families) eventMetrics {
	count := func(name, help string) prometheus.Counter { return f.counter(name, help).WithLabelValues() }
	histogram := func(name, help string, buckets []float64) prometheus.Observer {
		return f.histogram(name, help, buckets).WithLabelValues()
	}
	m := eventMetrics{
		proposed:          count("treenode_proposals_committed_total", "Commands proposed on this node that got a result, including rejections."),
		proposalFailures:  f.counter("treenode_proposals_failed_total", "Commands proposed on this node that failed without a result, by error code.", "code"),
		proposal:          histogram("treenode_proposal_duration_seconds", "Time from proposing a command on this node to its result, forwarding and every attempt included.", requestBuckets),
		commit:            histogram("treenode_raft_commit_duration_seconds", "Time from handing an entry to Raft until it was committed; on the leader.", diskBuckets),
		batch:             histogram("treenode_raft_entry_commands", "Commands per log entry; on the leader.", countBuckets),
		apply:             histogram("treenode_apply_duration_seconds", "Time to apply a log entry to the state machine.", diskBuckets),
		applied:           count("treenode_applied_commands_total", "Commands that the state machine has executed."),
		forward:           histogram("treenode_forward_duration_seconds", "Time to forward a batch of commands to the leader.", requestBuckets),
		forwarded:         count("treenode_forwarded_commands_total", "Commands sent to the leader."),
		forwardFailures:   count("treenode_forwards_failed_total", "Batches of commands that could not be forwarded to the leader."),
		readIndex:         histogram("treenode_read_index_duration_seconds", "Time for a majority to confirm the index of a linearizable read.", requestBuckets),
		readIndexFailures: count("treenode_read_index_failed_total", "Linearizable reads that were not confirmed in time."),
		snapshot:          histogram("treenode_snapshot_write_duration_seconds", "Time to write a snapshot, including pauses.", stateBuckets),
		snapshotFailures:  count("treenode_snapshot_write_failed_total", "Snapshots that could not be written."),
		restore:           histogram("treenode_snapshot_restore_duration_seconds", "Time to restore the state from a snapshot.", stateBuckets),
		restoreFailures:   count("treenode_snapshot_restore_failed_total", "Snapshots that could not be restored."),
		leaderChanges:     count("treenode_raft_leader_changes_total", "Times that this node has learned of a leader, including a re-elected one."),
		resignations:      f.counter("treenode_raft_resignations_total", "Times that this node has resigned as the leader, by reason: unreachable, stuck, slow_disk, slow_process.", "reason"),
		checkpoints:       f.counter("treenode_checkpoints_total", "Comparisons of the voters' states that this node has led, by result: agreed, differing (a voter's state differs from the majority's), none.", "outcome"),
		checkpoint:        histogram("treenode_checkpoint_duration_seconds", "Time to compare the voters' states.", stateBuckets),
		scrubs:            f.counter("treenode_scrubs_total", "Scrubs (checks of all data on disk), by result: clean, damaged.", "outcome"),
		scrubDuration:     f.gauge("treenode_scrub_last_duration_seconds", "Duration of the last scrub."),
		scrubAt:           f.gauge("treenode_scrub_last_timestamp_seconds", "Unix time when the last scrub ended; 0 for never."),
		corruptions:       count("treenode_damage_found_total", "Times that damage on disk has stopped the node."),
		quarantines:       count("treenode_directories_set_aside_total", "Damaged data directories that were set aside, for the node to be rebuilt from the others."),
		divergences:       count("treenode_divergences_total", "Times that this node halted because its state differed from the other nodes'."),
		failures:          count("treenode_node_failures_total", "Times that the node failed within this process."),
		expiredHolds:      count("treenode_holds_silent_total", "Claims that this node, as the leader, has released because their leases were not renewed."),
		idleStops:         count("treenode_idle_stops_total", "Claims that this node, as the leader, has stopped because their GPUs were idle."),
		logOperation: f.histogram("treenode_log_operation_duration_seconds",
			"Duration of operations on the Raft log on disk, by operation; StoreLogs appends entries and flushes them.", diskBuckets, "operation"),
		now: time.Now,
	}
	initSeries(m.checkpoints, "agreed", "differing", "none")
	initSeries(m.resignations, "unreachable", "stuck", "slow_disk", "slow_process")
	initSeries(m.scrubs, "clean", "damaged")
	initSeries(m.proposalFailures, string(cluster.CodeNoLeader), string(cluster.CodeNotReady), string(cluster.CodeBusy), string(cluster.CodeDeadline),
		string(cluster.CodeStopping), string(cluster.CodeOutcomeUnknown), string(cluster.CodeHalted))
	return m
}

// Observe counts an event of the node. Use it as cluster.Config.Observe.
func (m *Metrics) Observe(e cluster.Event) {
	v := &m.events
	took := e.Took.Seconds()
	switch e.Kind {
	case cluster.EventProposal:
		v.proposal.Observe(took)
		addOutcome(e.Err, v.proposed, v.proposalFailures)
	case cluster.EventCommit:
		v.commit.Observe(took)
		v.batch.Observe(float64(e.Count))
	case cluster.EventApply:
		v.apply.Observe(took)
		v.applied.Add(float64(e.Count))
	case cluster.EventForward:
		v.forward.Observe(took)
		v.forwarded.Add(float64(e.Count))
		addFailure(e.Err, v.forwardFailures)
	case cluster.EventReadIndex:
		v.readIndex.Observe(took)
		addFailure(e.Err, v.readIndexFailures)
	case cluster.EventSnapshot:
		v.snapshot.Observe(took)
		addFailure(e.Err, v.snapshotFailures)
	case cluster.EventRestore:
		v.restore.Observe(took)
		addFailure(e.Err, v.restoreFailures)
	case cluster.EventLeader:
		v.leaderChanges.Inc()
	case cluster.EventResignation:
		v.resignations.WithLabelValues(e.Reason).Inc()
	case cluster.EventCheckpoint:
		v.checkpoint.Observe(took)
		v.checkpoints.WithLabelValues(checkpointOutcome(e)).Inc()
	case cluster.EventScrub:
		outcome := "clean"
		if e.Err != nil {
			outcome = "damaged"
		}
		v.scrubs.WithLabelValues(outcome).Inc()
		v.scrubDuration.Set(took)
		v.scrubAt.Set(unixSeconds(v.now()))
	case cluster.EventCorruption:
		v.corruptions.Inc()
	case cluster.EventQuarantine:
		v.quarantines.Inc()
	case cluster.EventDivergence:
		v.divergences.Inc()
	case cluster.EventClock: // clock offsets have their own metric
	case cluster.EventSilence:
		v.expiredHolds.Add(float64(e.Count))
	case cluster.EventIdleStop:
		v.idleStops.Add(float64(e.Count))
	case cluster.EventFailure:
		v.failures.Inc()
	}
}

// ObserveLog records the duration of a log store operation. Use it as
// cluster.Config.ObserveLog.
func (m *Metrics) ObserveLog(op logstore.Op, took time.Duration) {
	m.events.logOperation.WithLabelValues(string(op)).Observe(took.Seconds())
}

func addOutcome(err error, successes prometheus.Counter, failures *prometheus.CounterVec) {
	if err == nil {
		successes.Inc()
		return
	}
	code := cluster.CodeInternal
	if e, ok := errors.AsType[*cluster.Error](err); ok {
		code = e.Code
	}
	failures.WithLabelValues(string(code)).Inc()
}

func addFailure(err error, failures prometheus.Counter) {
	if err != nil {
		failures.Inc()
	}
}

func checkpointOutcome(e cluster.Event) string {
	switch {
	case e.Count > 0:
		return "differing"
	case e.Err != nil:
		return "none"
	}
	return "agreed"
}
