package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestServerRelaxesTimers(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n1").start(t, "--bootstrap")
	// Reading the slack itself may need root, so look for the marker of the re-exec.
	if !strings.Contains(testenv.ReadText(t, fmt.Sprintf("/proc/%d/environ", n.cmd.Process.Pid)), "REDOUBT_TIMER_SLACK=1ms") {
		t.Error("the server did not re-exec itself")
	}
}
