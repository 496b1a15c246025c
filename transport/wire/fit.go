package wire

// Fit asks how many times each Question could be claimed, if nothing else were claimed in the meantime.
type Fit struct {
	Questions []Question `json:"questions"`
	// After is a hypothetical transaction: the results are computed as if it had been applied. The
	// individual questions must not set their own After.
	After *Txn `json:"after,omitempty"`
}

// FitQuestionsMax is the maximum number of questions in a Fit.
const FitQuestionsMax = 1000

// Fittings is the response to a Fit, with one result per question, in request order.
type Fittings struct {
	State
	Fittings []Fitting `json:"fittings"`
}

// FlavorFittings reports how many more instances of each configured flavor fit, in configuration order.
// A node recomputes the counts after its state changes, at most every 15 seconds.
type FlavorFittings struct {
	State
	Flavors []FlavorFitting `json:"flavors"`
}

// FlavorFitting reports how many more instances of one flavor fit.
type FlavorFitting struct {
	Flavor string `json:"flavor"`
	// Question is the flavor's requirements as a JSON-encoded Question, ready to be sent again.
	Question string `json:"question,omitempty"`
	// Uncounted lists the flavor's conditions that Question lacks, such as "pci_passthrough:alias", separated by
	// commas. If there are any, fewer than Times may fit, and Exact is false.
	Uncounted string `json:"uncounted,omitempty"`
	// AtMost means that Times is an upper bound. It is set with Uncounted, unless the other conditions were too
	// hard to count exactly: Times is then no bound at all.
	AtMost bool `json:"at_most,omitempty"`
	Fitting
}

// Fitting reports how many times one Question could be claimed.
type Fitting struct {
	Times int64 `json:"times"`
	// Exact is false if Times is only a lower bound, or if FlavorFitting.Uncounted is set.
	Exact bool `json:"exact"`
	// Trees is the number of trees in which at least one instance fits.
	Trees int64 `json:"trees"`
	// Ends is the resource class that runs out first.
	Ends string `json:"ends,omitempty"`
	// Limit is the project limit that caps Times, if more would fit without it.
	Limit *Limit `json:"limit,omitempty"`
	// Problem says why the question is invalid, for example because of an undefined trait.
	Problem string `json:"problem,omitempty"`
}
