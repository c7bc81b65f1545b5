// Package bubble runs code that uses hashicorp/raft under virtual time.
package bubble

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

// Run is synctest.Test, but it tolerates the goroutines that Raft is known to leave behind. Those of a hung leadership
// transfer count among them only if stuckTransfers is set.
func Run(t *testing.T, stuckTransfers bool, f func(*testing.T)) {
	t.Helper()
	var name string
	defer func() {
		p := recover()
		if p != nil && !(strings.Contains(fmt.Sprint(p), leakMessage) && onlyRaftLeaks(name, stuckTransfers)) {
			panic(p)
		}
	}()
	synctest.Test(t, func(t *testing.T) {
		name = bubbleName()
		f(t)
	})
}

// leakMessage is part of synctest's panic when goroutines outlive a bubble.
const leakMessage = "blocked goroutines remain"

var bubbleMark = regexp.MustCompile(`synctest bubble \d+\]`)

// bubbleName returns the name of the caller's bubble in stack traces.
func bubbleName() string {
	buf := make([]byte, 1<<10)
	return bubbleMark.FindString(string(buf[:runtime.Stack(buf, false)]))
}

// stacksMax bounds the memory of a dump of all goroutines.
const stacksMax = 64 << 20

// onlyRaftLeaks reports whether all goroutines left in a bubble are known leaks of hashicorp/raft. Those wait for a
// committed entry that raft dropped at shutdown (fsm.go, runFSM) or, if stuck is set, for a hung leadership transfer
// (hashicorp/raft #696).
func onlyRaftLeaks(bubble string, stuck bool) bool {
	known := []string{"raft.(*deferError).Error("}
	if stuck {
		known = append(known, "raft.(*Raft).leadershipTransfer(", "raft.(*Raft).leaderLoop.func2(")
	}
	buf := make([]byte, stacksMax)
	buf = buf[:runtime.Stack(buf, true)]
	if bubble == "" || len(buf) == stacksMax {
		return false
	}
	for stack := range strings.SplitSeq(string(buf), "\n\n") {
		head, frames, _ := strings.Cut(stack, "\n")
		top, _, _ := strings.Cut(frames, "\n")
		isKnown := slices.ContainsFunc(known, func(k string) bool { return strings.Contains(top, k) })
		if strings.Contains(head, bubble) && !isKnown {
			return false
		}
	}
	return true
}
