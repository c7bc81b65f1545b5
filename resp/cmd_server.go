package resp

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
)

const saveFlags = command.Admin | command.NoScript | command.NoAsyncLoading

// Redis's save commands take Raft snapshots here. Durability does not depend on them; they let the log be compacted.
var serverCommands = []entry{
	serverEntry("time", 1, anyTime|command.Fast, "2.6.0", timeNow, "Returns this node's clock.").
		withTips(tipsNondeterministic...),
	serverEntry("lastsave", 1, anyTime|command.Fast, "1.0.0", lastSave,
		"Returns when the newest snapshot was finished.").withCategories("admin", "dangerous").withTips(tipsNondeterministic...),
	serverEntry("save", 1, saveFlags|command.NoMulti, "1.0.0", save, "Takes a snapshot and waits for it.").
		withComplexity("O(N) where N is the number of keys of all databases"),
	serverEntry("bgsave [SCHEDULE]@3.2.2", -1, saveFlags, "1.0.0", bgSave, "Starts a snapshot in the background."),
	serverEntry("bgrewriteaof", 1, saveFlags, "1.0.0", bgRewriteAOF,
		"Starts a snapshot, which compacts the log."),
	serverEntry("monitor", 1, adminAnyTime, "1.0.0", monitor,
		"Shows the commands of all clients of this node from now on."),
	serverEntry("shutdown [NOSAVE | SAVE] [NOW]@7.0.0 [FORCE]@7.0.0 [ABORT]@7.0.0",
		-1, adminAnyTime|command.NoMulti|command.AllowBusy, "1.0.0", shutdown,
		"Transfers leadership and stops this node."),
	{
		Spec: containerSpec("server", "module", "4.0.0", "Lists modules. Redoubt loads none."),
		subs: []entry{
			serverEntry("module|list", 2, command.Admin|command.NoScript, "4.0.0", func(c *conn, _ [][]byte) { c.w.Array(0) },
				"Returns an empty list, since modules are not supported.").withTips(tipsUnordered...),
			serverEntry("module|help", 2, anyTime, "5.0.0", help("module"),
				"Lists the subcommands."),
		},
	},
}

func timeNow(c *conn, _ [][]byte) {
	now := c.srv.backend.Time()
	c.w.Array(2)
	c.w.BulkString(strconv.FormatInt(now.Unix(), 10))
	c.w.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
}

func lastSave(c *conn, _ [][]byte) { c.w.Int(c.srv.lastSave().Unix()) }

// lastSave returns the time of the newest snapshot or, as in Redis, the start time if there is none.
func (s *Server) lastSave() time.Time {
	if at := s.backend.LastSnapshot(); !at.IsZero() {
		return at
	}
	return s.started
}

// saveKind says which of Redis's operations a snapshot stands for. As in Redis, only one runs at a time.
type saveKind uint8

const (
	saveNone saveKind = iota
	saveRDB
	saveAOF
)

// saveState tracks the snapshots that clients have requested.
type saveState struct {
	failed atomic.Bool // whether the last one failed

	mu        sync.Mutex
	now, next saveKind
	waiting   []chan<- error // for the next one
}

func (s *Server) saveInfo() info.Saves {
	v, last := &s.saves, s.lastSave()
	v.mu.Lock()
	defer v.mu.Unlock()
	return info.Saves{Last: last, Failed: v.failed.Load(), RDB: v.now == saveRDB, AOF: v.now == saveAOF, AOFScheduled: v.next == saveAOF}
}

// save starts a snapshot and returns saveNone, or returns the kind of the one in progress. If that kind differs and
// later is set, the new snapshot is scheduled after it. done, if not nil, must be buffered and receives the result.
func (s *Server) save(kind saveKind, later bool, done chan<- error) (underWay saveKind) {
	v := &s.saves
	v.mu.Lock()
	defer v.mu.Unlock()
	underWay = v.now
	switch {
	case v.now == saveNone:
		v.now = kind
		go s.takeSnapshots([]chan<- error{done})
	case v.now != kind && later:
		v.next = kind
		if done != nil {
			v.waiting = append(v.waiting, done)
		}
	}
	return underWay
}

// takeSnapshots takes a snapshot and any that are scheduled after it. It ends at the latest when the backend closes.
// Close does not wait for it, so that a hung disk cannot delay shutdown.
func (s *Server) takeSnapshots(waiting []chan<- error) {
	v := &s.saves
	for more := true; more; {
		err := s.backend.Snapshot()
		v.failed.Store(err != nil)
		if err != nil {
			s.log.Warn("snapshot failed", "err", err)
		}
		v.mu.Lock()
		ended := waiting
		v.now, v.next = v.next, saveNone
		waiting, v.waiting = v.waiting, nil
		more = v.now != saveNone
		v.mu.Unlock()
		for _, done := range ended {
			if done != nil {
				done <- err
			}
		}
	}
}

const errSaving = "ERR Background save already in progress"

func save(c *conn, _ [][]byte) {
	done := make(chan error, 1)
	if c.srv.save(saveRDB, true, done) == saveRDB {
		c.w.Error(errSaving)
		return
	}
	select {
	case err := <-done:
		c.replyDone("ERR the snapshot failed: ", err)
	case <-c.Ctx.Done():
		c.w.Error("ERR the connection is closing; the snapshot continues")
	case <-c.srv.ctx.Done():
		c.w.Error("ERR this node is shutting down")
	}
}

func bgSave(c *conn, args [][]byte) {
	later := len(args) == 2 && command.IsWord(args[1], "schedule")
	if len(args) > 1 && !later {
		c.w.Error(command.ErrSyntax)
		return
	}
	switch underWay := c.srv.save(saveRDB, later, nil); {
	case underWay == saveNone:
		c.w.Simple("Background saving started")
	case underWay == saveRDB:
		c.w.Error(errSaving)
	case later:
		c.w.Simple("Background saving scheduled")
	default:
		c.w.Error("ERR Another child process is active (AOF?): can't BGSAVE right now. " +
			"Use BGSAVE SCHEDULE in order to schedule a BGSAVE whenever possible.")
	}
}

func bgRewriteAOF(c *conn, _ [][]byte) {
	switch c.srv.save(saveAOF, true, nil) {
	case saveNone:
		c.w.Simple("Background append only file rewriting started")
	case saveAOF:
		c.w.Error("ERR Background append only file rewriting already in progress")
	default:
		c.w.Simple("Background append only file rewriting scheduled")
	}
}

// shutdown accepts SAVE, NOSAVE, NOW and FORCE but ignores them: every acknowledged write is in the log, and a graceful
// shutdown cannot fail. On success the connection closes without a reply.
func shutdown(c *conn, args [][]byte) {
	seen := map[string]bool{}
	for _, a := range args[1:] {
		option := strings.ToLower(string(a))
		if !slices.Contains([]string{"save", "nosave", "now", "force", "abort"}, option) {
			c.w.Error(command.ErrSyntax)
			return
		}
		seen[option] = true
	}
	if (seen["abort"] && len(seen) > 1) || (seen["save"] && seen["nosave"]) {
		c.w.Error(command.ErrSyntax)
		return
	}
	if seen["abort"] {
		c.w.Error("ERR No shutdown in progress.")
		return
	}
	c.srv.log.Warn("SHUTDOWN", "client", c.Addr)
	c.Quit = true
	c.srv.backend.Shutdown()
	select {
	case <-c.srv.ctx.Done():
	case <-c.Ctx.Done():
	}
}
