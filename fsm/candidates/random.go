package candidates

// random is the splitmix64 generator, which is small and gives the same sequence
// everywhere.
type random struct{ state uint64 }

func (r *random) next() uint64 {
	r.state += 0x9e3779b97f4a7c15
	z := r.state
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// intN returns a number in [0, n). The modulo bias is negligible for n far below
// 2^64.
func (r *random) intN(n int) int {
	return int(r.next() % uint64(n)) //nolint:gosec // lengths are positive
}

// shuffle puts the list in random order.
func shuffle[T any](r *random, list []T) {
	for i := len(list) - 1; i > 0; i-- {
		j := r.intN(i + 1)
		list[i], list[j] = list[j], list[i]
	}
}
