package vtime

import (
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// LeakMessage is part of synctest's panic when goroutines outlive a bubble.
const LeakMessage = "blocked goroutines remain"

var bubbleMark = regexp.MustCompile(`synctest bubble \d+\]`)

// BubbleName returns the name of the caller's bubble in stack traces.
func BubbleName() string {
	buf := make([]byte, 1<<10)
	return bubbleMark.FindString(string(buf[:runtime.Stack(buf, false)]))
}

// stacksMax bounds the memory of a dump of all goroutines.
const stacksMax = 64 << 20

// OnlyRaftLeaks reports whether all goroutines left in a bubble are known leaks of hashicorp/raft. Those wait for a
// committed entry that raft dropped at shutdown (fsm.go, runFSM) or, if stuck is set, for a hung leadership transfer
// (hashicorp/raft #696).
func OnlyRaftLeaks(bubble string, stuck bool) bool {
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
