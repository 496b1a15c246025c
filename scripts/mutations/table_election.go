package main

// electionMutations are known bugs of the rule by which a new leader skips its pause.
func electionMutations() []mutation {
	const (
		queue      = "cluster/internal/waitqueue/"
		notCovered = "it checks neither the order of waiting claims across an election, nor how soon they resume"
	)
	inQueue := func(test string) target { return target{"./cluster/internal/waitqueue", test} }
	return []mutation{
		{
			name: "young-term-executes-copies",
			bug:  "a leader that skips its pause executes requests to which its predecessor may have responded",
			edits: []edit{{
				file: queue + "waiting_claim.go",
				old:  "if q.term.isYoung() || (",
				new:  "if q.term.rebuilding() || (",
			}},
			whyNoFaults: notCovered,
			test:        inQueue("TestLeaderWithoutPauseFirstIssuesATicket"),
		},
		{
			name: "first-poll-taken-for-repetition",
			bug:  "a leader that skips its pause keeps room for a claim that has only got its ticket, and so starts it late",
			edits: []edit{{
				file: queue + "waiting_claim.go",
				old:  "if q.term.rebuilding() && firstContact",
				new:  "if q.term.isYoung() && firstContact",
			}},
			whyNoFaults: notCovered,
			test:        inQueue("TestClaimFromDuringTheElectionStartsAtOnce"),
		},
		{
			name: "mark-cleared-during-pause",
			bug:  "a leader reports an empty queue while it still waits for its predecessor's clients",
			edits: []edit{{
				file: queue + "mark.go",
				old:  "if q.term.rebuilding() || len(",
				new:  "if len(",
			}},
			whyNoFaults: notCovered,
			test:        inQueue("TestPauseKeepsTheMark"),
		},
		{
			name: "delayed-empty-mark-counts",
			bug:  "a delayed report of an empty queue undoes a later use",
			edits: []edit{{
				file: "fsm/queuemark.go",
				old:  " && e.EmptyAt >= v.queue.usedAt:",
				new:  ":",
			}},
			whyNoFaults: notCovered,
			test:        inQueue("TestDelayedReportOfAnEmptyQueueIsIgnored"),
		},
		{
			name: "finished-waits-keep-mark",
			bug:  "the places of waits that are over keep a busy queue from being reported empty",
			edits: []edit{{
				file: queue + "mark.go",
				old:  "if p.queued {",
				new:  "if p != nil {",
			}},
			whyNoFaults: notCovered,
			test:        inQueue("TestBusyQueueBecomesEmpty"),
		},
		{
			name: "every-ticket-marks-queue",
			bug:  "the ticket that a new leader issues for a claim that fits makes the next leader pause",
			edits: []edit{{
				file: queue + "mark.go",
				old:  "if othersWait || !q.fitsNow(c) {",
				new:  "if othersWait || q.term.isYoung() {",
			}},
			whyNoFaults: notCovered,
			test:        inQueue("TestGrantedClaimsCauseNoPause"),
		},
		{
			name: "response-before-mark",
			bug:  "a client is told to wait before the log says that claims wait",
			edits: []edit{{
				file: queue + "mark.go",
				old:  "if committed == nil {",
				new:  "if true {",
			}},
			whyNoFaults: notCovered,
			test:        inQueue("TestWaitingResponseFollowsTheMark"),
		},
		{
			name: "newest-time-from-mark",
			bug:  "a node whose log ends with an entry of the queue takes 1970 for its newest time",
			edits: []edit{{
				file: "cluster/internal/replica/state.go",
				old:  " && e.Kind != fsm.KindQueue",
				new:  "",
			}},
			whyNoFaults: "it does not restart all nodes with clocks that are behind the log",
			test:        target{"./cluster/internal/replica", "TestNewestTimeIncludesUnappliedEntries"},
		},
	}
}
