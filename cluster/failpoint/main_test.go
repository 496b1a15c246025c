package failpoint_test

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/treenode/treenode/cluster/failpoint"
)

// If iterationsEnv is set, the test binary acts as a child process: it passes two
// points that many times and prints the count after each pass.
const iterationsEnv = "FAILPOINT_TEST_PASSES"

func TestMain(m *testing.M) {
	times, err := strconv.Atoi(os.Getenv(iterationsEnv))
	if err != nil {
		os.Exit(m.Run())
	}
	for n := range times {
		failpoint.Reach(failpoint.ApplyAfter)
		failpoint.Reach(failpoint.ApplyBefore)
		fmt.Println(n + 1)
		time.Sleep(time.Millisecond)
	}
}
