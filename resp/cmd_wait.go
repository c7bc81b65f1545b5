package resp

import (
	"context"
	"math"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/session"
)

// waitPollPeriod is how often WAIT checks for pushes and for reasons to stop.
const waitPollPeriod = 100 * time.Millisecond

func wait(c *conn, args [][]byte) {
	if !c.srv.backend.Leading() {
		c.w.Error("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.")
		return
	}
	n, ok := c.parseInt(args[1])
	if !ok {
		return
	}
	if got, ok := c.countReplicas(n, args[2]); ok {
		c.w.Int(got)
	}
}

// waitAOF counts as WAIT does, because a node syncs a write to its log before it applies it. A node that is set up to
// sync later answers as a Redis without an append-only file does.
func waitAOF(c *conn, args [][]byte) {
	local, localOK := command.ParseInt(args[1])
	n, ok := command.ParseInt(args[2])
	synced := !c.srv.cfg.Bool("lose-acknowledged-writes") || c.srv.cfg.String("appendfsync") == "always"
	switch {
	case !localOK:
		c.w.Error(command.ErrNotInteger)
	case local < 0 || local > 1:
		c.w.Error("ERR value is out of range, value must between 0 and 1")
	case !ok || n < 0:
		c.w.Error("ERR value is out of range, must be positive")
	case !c.srv.backend.Leading():
		c.w.Error("ERR WAITAOF cannot be used with replica instances. " +
			"Please also note that writes to replicas are just local and are not propagated.")
	case !synced && (local > 0 || n > 0):
		c.w.Error("ERR WAITAOF cannot be used when lose-acknowledged-writes is set and appendfsync is not always.")
	default:
		if n, ok = c.countReplicas(n, args[3]); !ok {
			return
		}
		if local = 1; !synced {
			local, n = 0, 0
		}
		c.w.Array(2)
		c.w.Int(local)
		c.w.Int(n)
	}
}

// countReplicas reads the timeout of WAIT or WAITAOF and waits. It returns false if it has replied an error.
func (c *conn) countReplicas(want int64, timeout []byte) (int64, bool) {
	if c.Executing {
		want = 0
	}
	got := 0
	limit, errText := parseTimeout(timeout)
	if errText == "" {
		got, errText = c.waitReplicas(int(min(want, math.MaxInt32)), limit)
	}
	if errText != "" {
		c.w.Error(errText)
	}
	return int64(got), errText == ""
}

// waitReplicas waits until want followers have the connection's last write, and returns how many do. It returns fewer
// after the timeout (0 means none), a disconnect or a shutdown. Losing leadership is an error, as it is for a Redis
// master that becomes a replica.
func (c *conn) waitReplicas(want int, timeout time.Duration) (got int, errText string) {
	c.beginBlocked(timeout.Milliseconds(), nil)
	defer c.endBlocked()
	forever, over := timeout == 0, time.Now().Add(timeout)
	for {
		slice := waitPollPeriod
		if !forever {
			slice = min(slice, time.Until(over))
		}
		ctx, cancel := context.WithTimeout(c.Ctx, slice)
		got = c.srv.backend.WaitReplicas(ctx, c.LastIndex, want)
		if got < want && c.srv.backend.Leading() && !c.Shared.Closing.Load() {
			<-ctx.Done() // The backend returns early while it closes; do not spin.
		}
		cancel()
		unblock := c.Shared.Unblock.Load()
		switch {
		case got >= want:
			return got, ""
		case !c.srv.backend.Leading():
			return 0, errUnblockedByRole
		case unblock == session.UnblockError:
			return 0, errUnblockedByClient
		case unblock == session.UnblockTimeout, c.Ctx.Err() != nil, c.Shared.Closing.Load(), !forever && !time.Now().Before(over):
			return got, ""
		case c.Shared.HungUp.Load():
			c.Quit = true
			return got, ""
		}
		if c.sendPushesWhileBlocked(); c.Quit {
			return got, ""
		}
	}
}
