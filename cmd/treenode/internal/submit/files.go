package submit

import "sync"

// parallelFileCalls limits the goroutines that use the files of one area at once.
const parallelFileCalls = 2

// fileSlots has a chan struct{} for each area. It is global, as the threads are.
var fileSlots sync.Map

// UseFiles waits for its turn to use the files of an area, and returns the function that ends the turn. Each call to
// a file server that hangs occupies a thread, and a waiter has hundreds of jobs.
func UseFiles(area string) (done func()) {
	value, _ := fileSlots.LoadOrStore(area, make(chan struct{}, parallelFileCalls))
	slots := value.(chan struct{}) //nolint:errcheck // see above
	slots <- struct{}{}
	return func() { <-slots }
}
