package api

// workerPool is a pool of reusable goroutines. A new goroutine would spend a quarter of a claim's time
// growing its stack.
type workerPool struct {
	work chan func()
	idle chan struct{} // a semaphore that counts idle goroutines
}

// maxIdleWorkers is how many goroutines wait for work. One log entry can complete several batches
// at once, and their goroutines should all survive for the next ones.
const maxIdleWorkers = 1024

func newWorkerPool() *workerPool {
	return &workerPool{work: make(chan func()), idle: make(chan struct{}, maxIdleWorkers)}
}

// run runs f at once, on a goroutine of its own.
func (c *workerPool) run(f func()) {
	select {
	case c.work <- f:
	default:
		go c.serve(f)
	}
}

func (c *workerPool) serve(f func()) {
	for {
		f()
		select {
		case c.idle <- struct{}{}:
		default:
			return
		}
		f = <-c.work
		<-c.idle
	}
}
