package bench

// Ratio compares one row of two targets. Values above 1 mean that the first target is better.
type Ratio struct {
	Row string `json:"row"`
	// PerSecond is the first target's rate divided by the second's. Latency is the second's p50 divided
	// by the first's. Each is 0 if a value is missing.
	PerSecond float64 `json:"per_second"`
	Latency   float64 `json:"latency"`
	// AtLeast is set if the second target timed out, so both ratios are lower bounds.
	AtLeast bool `json:"at_least,omitempty"`
}

// Compare compares the rows that both targets have. If the second target timed out, the timeout is used
// as its latency.
func Compare(first, second Result) []Ratio {
	others := map[string]Row{}
	for _, r := range second.Rows {
		others[r.Row] = r
	}
	var all []Ratio
	for _, a := range first.Rows {
		b, found := others[a.Row]
		if !found || a.Skipped || b.Skipped || a.LongerThanMillis > 0 {
			continue
		}
		r := Ratio{Row: a.Row}
		if b.LongerThanMillis > 0 {
			r.AtLeast = true
			b.P50Millis = b.LongerThanMillis
			b.PerSecond = 1000 / b.LongerThanMillis * float64(b.Clients)
		}
		if b.PerSecond > 0 {
			r.PerSecond = a.PerSecond / b.PerSecond
		}
		if a.P50Millis > 0 {
			r.Latency = b.P50Millis / a.P50Millis
		}
		all = append(all, r)
	}
	return all
}
