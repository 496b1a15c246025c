package clustertest

import (
	"flag"
	"runtime"
	"strconv"
	"testing"
)

// Main runs a package's tests and returns the exit code. Unless -parallel is given, it runs four
// parallel tests per CPU, because they mostly wait for elections, flushes and timeouts. With the race
// detector it runs two per CPU.
func Main(m *testing.M) int {
	flag.Parse()
	explicit := false
	flag.Visit(func(f *flag.Flag) { explicit = explicit || f.Name == "test.parallel" })
	if !explicit {
		perCPU := 4
		if Race {
			perCPU = 2
		}
		if err := flag.Set("test.parallel", strconv.Itoa(perCPU*runtime.GOMAXPROCS(0))); err != nil {
			panic(err)
		}
	}
	return m.Run()
}
