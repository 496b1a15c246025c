package logstore

// Taken returns how many entries have been deferred so far.
func (a *Ahead) Taken() uint64 { return a.taken.Load() }
