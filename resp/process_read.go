package resp

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/resp/internal/longread"
)

// readRunMax is the most reads that run under one hold of the state machine's lock. Large replies end a run early and
// are sent first, so that a pipeline of requests for large values needs little memory.
const readRunMax = 32

// flushReads confirms and executes the batched reads.
func (c *conn) flushReads() {
	start := time.Now()
	leaderClock, err := c.confirm()
	c.endReads(start, leaderClock, err)
}

// endReads answers the batched reads, given the result of their confirmation. It sends large replies in between, and
// then confirms again, because the client may have been slow to read.
func (c *conn) endReads(start time.Time, leaderClock bool, err error) {
	for left := c.reads; len(left) > 0 && !c.Quit; {
		left = left[c.executeReads(left[:runLength(left[:min(readRunMax, len(left))])], leaderClock, err, start):]
		if len(left) > 0 && c.w.Len() >= batchBytesTarget {
			c.Quit = !c.sendPaced()
			leaderClock, err = c.confirm()
		}
		start = time.Now()
	}
	clear(c.reads)
	c.reads = c.reads[:0]
}

// runLength returns how many of the calls can run together. A script runs alone, because it may have to be retried.
func runLength(calls []command.Call) int {
	for i := range calls {
		if calls[i].Spec.RunsScript() {
			return max(i, 1)
		}
	}
	return len(calls)
}

// executeReads runs reads until the Writer is full, or fails them all with err. It returns how many it has answered.
func (c *conn) executeReads(calls []command.Call, leaderClock bool, err error, start time.Time) (executed int) {
	mark := c.w.Len()
	for i := range calls {
		c.pending = append(c.pending, pendingCall{spec: calls[i].Spec, args: calls[i].Args})
	}
	c.monitorScripts()
	var load []string
	if err == nil {
		load, err = c.viewScripts(calls[0].Spec.RunsScript(), func() error {
			return c.viewWithRetry(leaderClock, func(o command.ReadOptions) bool { return c.viewUntilFull(calls, o) })
		})
	}
	if err == errScriptWrites {
		c.proposeScript(&calls[0])
		return 1
	}
	if err != nil {
		for range calls {
			c.w.Error(readErrorText(err))
			c.w.EndCall()
		}
		c.readsDone = len(calls)
	}
	clear(c.pending[c.readsDone:])
	c.pending = c.pending[:c.readsDone]
	c.recordCalls(time.Since(start))
	c.dropMuted(mark)
	c.clearPending()
	c.loadScripts(load)
	return c.readsDone
}

// viewUntilFull runs reads until the Writer is full, and sets readsDone.
func (c *conn) viewUntilFull(calls []command.Call, o command.ReadOptions) bool {
	c.readsDone, o.ShouldStop = len(calls), c.shouldStop
	return c.srv.backend.View(calls, o, c.w)
}

func (c *conn) replyBufferFull(executed int) bool {
	if c.w.Len() < batchBytesTarget {
		return false
	}
	c.readsDone = executed
	return true
}

// confirmAndView confirms a read at the connection's consistency level, and runs view until its result is valid.
func (c *conn) confirmAndView(view func(command.ReadOptions) bool) error {
	leaderClock, err := c.confirm()
	if err != nil {
		return err
	}
	return c.viewWithRetry(leaderClock, view)
}

func (c *conn) readOptions(leaderClock bool) command.ReadOptions {
	now := c.srv.backend.Time().UnixMicro()
	o := command.ReadOptions{
		Clock: now / 1000, Micros: now % 1000, LeaderClock: leaderClock, NoTouch: c.Shared.NoTouch.Load(), Seed: rand.Uint64(),
	}
	o.User, o.Copies = c.caller(c.scripts != nil), &c.copies
	if c.TracksReads() {
		o.OnRead = c.Tracking.OnRead
	}
	if c.scripts != nil {
		o.Scripts = &c.scripts.ScriptReads
	}
	return o
}

// viewWithRetry runs a confirmed read until its result is valid.
func (c *conn) viewWithRetry(leaderClock bool, view func(command.ReadOptions) bool) error {
	mark := c.w.Len()
	o := c.readOptions(leaderClock)
	defer c.copies.Leave()
	for waited := time.Duration(0); ; {
		if view(o) {
			return nil
		}
		c.dropReplies(mark)
		if read, refused := c.copies.Refused(); refused {
			if err := c.awaitCopy(read); err != nil {
				return err
			}
			o = c.readOptions(leaderClock)
			continue
		}
		if s := c.scripts; s != nil && s.Void != 0 {
			c.copies.Leave()
			if err := s.resolveVoid(); err != nil {
				return err
			}
			continue
		}
		if !leaderClock { // The next entry decides whether an element is put back at one of the keys.
			if waited += time.Millisecond; waited > leaderWaitTimeout || !tick.Sleep(c.Ctx, time.Millisecond) {
				return command.ErrLeaderUnknown
			}
			continue
		}
		// A key has expired by the leader's clock but not in log time, so the log has to advance first. The retry keeps
		// its clock reading. With a later one, a read of many keys could find newly expired keys forever.
		if err := c.srv.backend.AdvanceTime(); err != nil {
			if c.srv.backend.Leading() {
				return err
			}
			if leaderClock, err = c.confirm(); err != nil { // Ask the new leader.
				return err
			}
			o = c.readOptions(leaderClock)
		}
	}
}

// tryView makes one attempt at a confirmed read. It returns false if the read is void or long, because the caller has
// other connections to serve.
func (c *conn) tryView(leaderClock, noWait bool, calls []command.Call) bool {
	mark, o := c.w.Len(), c.readOptions(leaderClock)
	if o.NoWait, o.Copies = noWait, (longread.Never{}); c.viewUntilFull(calls, o) {
		return true
	}
	c.dropReplies(mark)
	return false
}

const followerReadTimeout = 5 * time.Second // allows for catching up, or for an election

// readMode is what a read has to wait for.
type readMode uint8

const (
	readLocal    readMode = iota // nothing: the applied state will do
	readLease                    // the leader's lease, or a round
	readRound                    // a read-index round of the leader
	readFollower                 // a read index from the leader
)

// readMode returns the confirmation that this connection's reads need now. leaderClock is set on the leader, whose
// clock decides expiry.
func (c *conn) readMode() (m readMode, leaderClock bool) {
	if !c.srv.backend.Leading() {
		// A client that took this node for the leader keeps linearizable reads until it reconnects.
		led := (c.SawLeader || c.Shared.SawLeader.Load()) && !c.ReadOnly
		if !led && !c.Shared.ReadAtFollower.Load() {
			c.Shared.ReadAtFollower.Store(true)
		}
		if c.Consistency == "stale" || !led && c.srv.cfg.String("follower-read-consistency") != "linearizable" {
			return readLocal, false
		}
		return readFollower, false
	}
	c.SawLeader = true
	switch c.readConsistency() {
	case "stale":
		return readLocal, true
	case "lease":
		return readLease, true
	}
	return readRound, true
}

// confirm waits until reads may be served. It retries for leaderWaitTimeout, to ride out a change of leader.
func (c *conn) confirm() (leaderClock bool, err error) {
	for start := time.Now(); ; {
		leaderClock, err = c.confirmOnce()
		if err == nil || errors.Is(err, command.ErrClosed) || errors.Is(err, command.ErrFailed) || time.Since(start) > leaderWaitTimeout {
			return leaderClock, err
		}
		if !tick.Sleep(c.Ctx, leaderRetry) {
			return leaderClock, err
		}
	}
}

func (c *conn) confirmOnce() (leaderClock bool, err error) {
	mode, leaderClock := c.readMode()
	switch b := c.srv.backend; mode {
	case readLease:
		err = b.ConfirmLease()
	case readRound:
		err = b.ConfirmRead()
	case readFollower:
		ctx, cancel := context.WithTimeout(c.Ctx, followerReadTimeout)
		defer cancel()
		err = b.ConfirmFollowerRead(ctx)
	}
	return leaderClock, err
}

func (c *conn) readConsistency() string {
	if c.Consistency != "" {
		return c.Consistency
	}
	return c.srv.cfg.String("read-consistency")
}

// readErrorText returns an error that clients may safely retry on any node.
func readErrorText(err error) string {
	return fmt.Sprintf("CLUSTERDOWN the read was not served: %v", err)
}
