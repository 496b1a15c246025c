package placement

import "time"

// Limits are the API's fixed limits, for documentation and tests.
type Limits struct {
	BodyBytes                               int
	SearchSteps, Candidates, CandidateBytes int
	SearchWait                              time.Duration
}

// LimitsOf returns the limits of this version.
func LimitsOf() Limits {
	return Limits{
		BodyBytes: maxBodyBytes, SearchSteps: maxSearchSteps, Candidates: maxCandidates,
		CandidateBytes: maxCandidateBytes, SearchWait: searchQueueTimeout,
	}
}
