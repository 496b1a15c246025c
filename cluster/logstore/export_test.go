package logstore

// Taken returns how many entries have been deferred so far.
func (a *Ahead) Taken() uint64 { return a.taken.Load() }

// Path returns the store's path.
func (s *Store) Path() string { return s.path }
