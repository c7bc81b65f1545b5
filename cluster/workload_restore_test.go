package cluster_test

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/restorerecord"
)

// restoreOnce takes each step of a restore until it is acknowledged, deletes its key, and repeats an earlier step. No
// key may come back twice, whatever was lost or in flight meanwhile.
func (w *workload) restoreOnce() {
	const (
		steps, stepsPerRun = 10_000, 5
		payload            = "\x00\x03bar\x0a\x00\xe6\xbeI`\xeef\xfd\x17"
	)
	key := func(step int) string { return fmt.Sprint("restored", step) }
	run := ""
	take := func(step int) {
		for {
			reply := w.writeUntilApplied("RESTORE-ONCE", key(step), "0", payload, run, strconv.Itoa(step))
			if !strings.Contains(reply, restorerecord.ErrSuperseded) {
				w.expectReply("+OK", reply, "step", step)
				return
			}
			w.writeUntilApplied("RESTORE-RECORD", "OPEN", "undo", run, strconv.Itoa(steps), "")
		}
	}
	for step := 0; step < steps && !w.stop.Load(); step++ {
		run = fmt.Sprint("run", step/stepsPerRun)
		take(step)
		w.expectReply(":1", w.writeUntilApplied("EXISTS", key(step)), "the key of step", step)
		w.writeUntilApplied("DEL", key(step))
		earlier := w.s.Rand(step + 1)
		take(earlier)
		w.expectReply(":0", w.writeUntilApplied("EXISTS", key(earlier)), "the key of the repeated step", earlier)
		time.Sleep(w.s.Between(0, time.Second))
	}
}

// writeUntilApplied returns "" if the workload ends first.
func (w *workload) writeUntilApplied(words ...string) (reply string) {
	for {
		got, ok := w.write(words...)
		if !ok {
			return ""
		}
		if got.Outcome == command.Applied {
			return got.Replies[0]
		}
	}
}

func (w *workload) expectReply(want, got, what string, step int) {
	if got != "" && got != want {
		w.s.Violation("restore: %s %d: got %q, want %q", what, step, got, want)
	}
}
