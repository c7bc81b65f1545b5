package replcmd

import (
	"context"
	"math"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// waitPollPeriod is how often WAIT checks for pushes and for reasons to stop.
const waitPollPeriod = 100 * time.Millisecond

// countsReplicas reports whether WAIT works here. At the standalone port a follower counts the other nodes, the leader
// among them, as its replicas. So does a former leader, for the clients that have taken it for the master: their
// acknowledged writes are on a majority, whoever leads now.
func (e Env) countsReplicas() bool {
	if e.Config.StandsIn() && e.Backend.Importing() { // It leads its own log, but is a replica to its clients.
		return false
	}
	if e.Backend.Leading() || e.Session.Standalone() && e.Roles.Master() {
		return true
	}
	sawLeader, wrote := e.Session.SawLeader || e.Session.Shared.SawLeader.Load(), e.Session.LastIndex != 0
	return sawLeader && wrote || (sawLeader || wrote) && e.Backend.RecentlyTransferred()
}

func (e Env) wait(w *wire.Writer, args [][]byte) {
	if !e.countsReplicas() {
		w.Error("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica " +
			"is configured to be writable (which is not the default) writes to replicas are just local " +
			"and are not propagated.")
		return
	}
	n, ok := commands.ParseInt(w, args[1])
	if !ok {
		return
	}
	if got, ok := e.countReplicas(w, n, args[2], e.Backend.WaitReplicas); ok {
		w.Int(got)
	}
}

// waitAOF counts the nodes that have applied the write, because a node syncs a write to its log before that. A node
// that syncs later or has no disk is like a Redis without an append-only file, as its INFO says.
func (e Env) waitAOF(w *wire.Writer, args [][]byte) {
	local, localOK := command.ParseInt(args[1])
	n, ok := command.ParseInt(args[2])
	synced := e.Backend.NodeInfo().SyncsEveryWrite()
	switch {
	case !localOK:
		w.Error(command.ErrNotInteger)
	case local < 0 || local > 1:
		w.Error("ERR value is out of range, value must between 0 and 1")
	case !ok || n < 0:
		w.Error("ERR value is out of range, must be positive")
	case !e.countsReplicas():
		w.Error("ERR WAITAOF cannot be used with replica instances. " +
			"Please also note that writes to replicas are just local and are not propagated.")
	case !synced && local > 0:
		w.Error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")
	default:
		poll := syncPoll{env: e}
		defer poll.stop()
		if n, ok = e.countReplicas(w, n, args[3], poll.count); !ok {
			return
		}
		if synced {
			local = 1
		}
		w.Array(2)
		w.Int(local)
		w.Int(n)
	}
}

// SyncedIndex answers members.SyncedIndex.
func (e Env) SyncedIndex() []members.Row {
	if n := e.Backend.NodeInfo(); n.SyncsEveryWrite() {
		return []members.Row{{Count: int64(n.AppliedIndex)}}
	}
	return nil
}

// counter waits until want other members have the entry at index or ctx ends, and returns how many have it.
type counter func(ctx context.Context, index uint64, want int) int

// countReplicas reads the timeout of WAIT or WAITAOF and waits. It returns false if no count is to be replied.
func (e Env) countReplicas(w *wire.Writer, want int64, timeout []byte, count counter) (int64, bool) {
	if e.Session.Executing {
		want = 0
	}
	got := 0
	limit, errText := commands.ParseTimeout(timeout)
	if errText == "" {
		errText = e.Client.CoverEarlierWrites()
	}
	if errText == "" {
		got, errText = e.waitReplicas(int(min(want, math.MaxInt32)), limit, count)
	}
	if errText != "" {
		w.Error(errText)
		return 0, false
	}
	// A program that waits without a timeout takes any count for the one that it asked for.
	if limit == 0 && int64(got) < want && e.Session.Shared.Unblock.Load() == 0 {
		e.Session.Quit = true
		return 0, false
	}
	return int64(got), true
}

// waitReplicas waits until want followers have the connection's last write, and returns how many do. It returns fewer
// after the timeout (0 means none), a disconnect or a shutdown. It fails if WAIT stops working here, as it does at a
// Redis master that becomes a replica.
func (e Env) waitReplicas(want int, timeout time.Duration, count counter) (got int, errText string) {
	if !e.Session.Executing {
		e.Client.BeginBlocked(timeout.Milliseconds())
		defer e.Client.EndBlocked()
	}
	forever, over := timeout == 0, time.Now().Add(timeout)
	for {
		slice := waitPollPeriod
		if !forever {
			slice = min(slice, time.Until(over))
		}
		// A client that is closed gets one whole slice more, which is enough for the followers that keep up.
		closing := e.Session.Shared.Closing.Load()
		ctx, cancel := context.WithTimeout(e.Session.Ctx, slice)
		got = count(ctx, e.Session.LastIndex, want)
		if got < want && e.countsReplicas() && !e.Session.Shared.Closing.Load() {
			<-ctx.Done() // The backend returns early while it closes; do not spin.
		}
		cancel()
		unblock := e.Session.Shared.Unblock.Load()
		switch {
		case got >= want:
			return got, ""
		case !e.countsReplicas():
			return 0, commands.ErrUnblockedByRole
		case unblock == session.UnblockError:
			return 0, commands.ErrUnblockedByClient
		case unblock == session.UnblockTimeout, e.Session.Ctx.Err() != nil, closing, !forever && !time.Now().Before(over):
			return got, ""
		case e.Session.Shared.HungUp.Load():
			e.Session.Quit = true
			return got, ""
		}
		e.Client.SendPushes()
		if e.Session.Quit {
			return got, ""
		}
	}
}
