package resp

import (
	"errors"
	"math/rand/v2"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/features/scripts"
	"github.com/redoubtdb/redoubt/resp/internal/limits/longread"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
	"github.com/redoubtdb/redoubt/resp/internal/request/outage"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
)

// readRunMax is the most reads that run under one hold of the state machine's lock. Large replies end a run early and
// are sent first, so that a pipeline of requests for large values needs little memory.
const readRunMax = 32

// readRun is the state of the reads that run under one hold of that lock.
type readRun struct {
	calls      []command.Call          // scratch space of viewRun
	done       int                     // how many the last View executed
	shouldStop func(executed int) bool // caches the method value replyBufferFull
}

// runReads confirms and executes a step of reads.
func (c *conn) runReads(items int) {
	start := time.Now()
	if t := c.batch.Head().Txn; t != nil && len(t.FSM)+len(t.Watches) == 0 {
		c.endReads(1, start, false, nil) // No data are read, so no confirmation is needed.
		return
	}
	leaderClock, err := c.confirm()
	c.endReads(items, start, leaderClock, err)
}

// confirm waits until the client's reads may be served.
func (c *conn) confirm() (leaderClock bool, err error) {
	c.proof.NoteInput(c.sock.BytesIn.Load())
	if c.outage == nil {
		leaderClock, err = c.confirmAtMainPort()
	} else {
		leaderClock, err = c.confirmThroughOutage()
	}
	// A node that leads now may have been a follower when the read began to wait.
	if err == nil && (c.srv.users.CameTooLate(&c.Session) || !c.srv.backend.Leading() && c.readsRevoked()) {
		c.Quit = true
		return leaderClock, errRevoked
	}
	return leaderClock, err
}

const errRevoked = reads.Refusal("NOPERM this user has lost the permission while the read was waiting")

func (c *conn) confirmAtMainPort() (leaderClock bool, err error) {
	leaderClock, err = c.srv.reads.ConfirmWith(&c.Session, &c.proof)
	switch {
	case !errors.Is(err, reads.ErrMasterDown):
		return leaderClock, c.srv.roles.WrapCause(err)
	case c.InProcess && c.mayChooseStale(): // An operator needs the console most when there is no leader.
		c.Consistency = "stale"
		return c.srv.reads.Confirm(&c.Session)
	}
	return leaderClock, reads.Refusal(c.srv.roles.WithCause(role.ErrMasterDown))
}

// endReads answers a step of reads, given the result of their confirmation. It stops early if the replies must be sent
// first, or if a script turns out to write.
func (c *conn) endReads(items int, start time.Time, leaderClock bool, err error) {
	for rest := c.batch.Len() - items; !c.Quit; start = time.Now() {
		c.executeReads(c.batch.ReadRun(min(readRunMax, c.batch.Len()-rest)), leaderClock, err, start)
		c.answerReady(start)
		if c.batch.Len() <= rest || c.batch.Head().Kind != batch.Read || c.w.Len() >= replyBytesTarget {
			return
		}
		c.sendEarly()
	}
}

// executeReads runs reads until the Writer is full, or fails them all with err.
func (c *conn) executeReads(run []batch.Item, leaderClock bool, err error, start time.Time) {
	mark, resume := c.w.Len(), c.scope()
	c.monitorUpToScript(run)
	view := func() error {
		return c.viewWithRetry(leaderClock, func(o command.ReadOptions) bool { return c.viewRun(run, o) })
	}
	var load []string
	c.enter(scopeOf(&run[0]))
	switch {
	case err != nil:
	case run[0].RunsScript():
		load, err = c.viewScripts(&run[0], view)
	default:
		err = view()
	}
	c.enter(resume)
	switch err {
	case scripts.ErrWrites:
		c.sendToLog(&run[0])
		return
	case nil:
		run = run[:c.run.done]
	default:
		c.dropReplies(mark)
		for i := range run {
			c.writeFailure(&run[i], reads.ErrorText(err))
		}
	}
	c.complete(run, start, mark)
	c.loadScripts(load)
}

// viewRun makes one attempt at a run, until the Writer is full, and sets run.done.
func (c *conn) viewRun(run []batch.Item, o command.ReadOptions) bool {
	c.run.done = len(run)
	if t := run[0].Txn; t != nil {
		if len(t.Watches) > 0 { // EXEC has taken the watches from the connection, so estimatedLogTime has seen none.
			o.EstimatedLogTime = 0
		}
		c.beginTxnReply(t)
		defer c.endTxnReply(t)
		return c.srv.backend.ViewTxn(t.Watches, t.Calls, o, c.w)
	}
	c.run.calls = c.run.calls[:0]
	for i := range run {
		c.run.calls = append(c.run.calls, run[i].Call)
	}
	o.ShouldStop = c.run.shouldStop
	c.searches.Alone = len(run) == 1
	c.groupQuickCalls(run)
	return c.srv.backend.View(c.run.calls, o, c.w)
}

func (c *conn) replyBufferFull(executed int) bool {
	if c.w.Len() < replyBytesTarget {
		return false
	}
	c.run.done = executed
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
	corrections := c.srv.backend.KnownCorrections()
	now := c.srv.backend.Time().UnixMicro()
	o := command.ReadOptions{
		Corrections: corrections,
		Clock:       now / 1000, Micros: now % 1000, LeaderClock: leaderClock, NoTouch: c.Shared.NoTouch.Load(),
		Seed: rand.Uint64(), Searches: &c.searches.SearchReads, Proxy: c.srv.router.ProxyRules(&c.Session),
	}
	if c.InProcess { // A look at the keys from the console is no use of them.
		o.NoTouch, o.Uncounted = true, true
	}
	o.User, o.Copies = c.srv.users.Caller(&c.Session, c.scripts != nil), &c.copies
	if c.TracksReads() {
		o.OnRead = c.Tracking.OnRead
	}
	if c.scripts != nil {
		o.Scripts = &c.scripts.ScriptReads
	}
	if !leaderClock {
		o.EstimatedLogTime = c.estimatedLogTime()
	}
	return o
}

// estimatedLogTime returns the time by which a follower hides expired keys from this client, or 0 if log time alone
// counts (docs/adr/0007). A hidden key may still be alive. A client that watches keys must therefore see it, or EXEC
// would succeed on the strength of a read that the watch does not vouch for.
func (c *conn) estimatedLogTime() int64 {
	if len(c.Txn.Watches) > 0 || !c.srv.reads.AcceptsStale(&c.Session) {
		return 0
	}
	return c.srv.backend.EstimatedLogTime()
}

// viewWithRetry runs a confirmed read until its result is valid.
func (c *conn) viewWithRetry(leaderClock bool, view func(command.ReadOptions) bool) error {
	endTurn := c.srv.life.pacer.Read(c.Ctx)
	if endTurn == nil {
		return longread.ErrGone
	}
	if c.scripts != nil {
		c.scripts.RestartClock()
	}
	mark := c.w.Len()
	c.searches.Begin()
	o := c.readOptions(leaderClock)
	defer c.copies.Leave()
	for waited := time.Duration(0); ; {
		valid := view(o)
		endTurn() // Further attempts follow a wait, which must hold no turn.
		if valid {
			return nil
		}
		c.dropReplies(mark)
		if c.scripts != nil {
			c.scripts.ForgetMessages()
		}
		for i := range min(c.batch.Len(), c.run.done, len(c.results)) { // A read that is stopped in the end was slow too.
			c.batch.Items()[i].Spent += c.results[i].Execution
		}
		if c.copies.GivenUp() {
			return longread.ErrGivenUp
		}
		if read, refused := c.copies.Refused(); refused {
			if err := c.awaitCopy(read); err != nil {
				return err
			}
			o = c.readOptions(leaderClock)
			continue
		}
		if c.searches.Lacking {
			c.copies.Leave()
			if refusal := c.searches.AwaitWantedShares(); refusal != "" {
				return reads.Refusal(refusal)
			}
			o = c.readOptions(leaderClock)
			continue
		}
		if c.searches.Building {
			c.copies.Leave()
			c.searches.AwaitIndex(c.Ctx, longReader{c}.Presence())
			if c.scripts != nil {
				c.scripts.RestartClock()
			}
			o = c.readOptions(leaderClock)
			continue
		}
		if s := c.scripts; s != nil && s.Void != 0 {
			c.copies.Leave()
			if err := s.ResolveAbandoned(); err != nil {
				return err
			}
			continue
		}
		if !leaderClock { // The next entry decides whether an element is put back at one of the keys.
			if waited += time.Millisecond; waited > c.leaderWait() || !tick.Sleep(c.Ctx, time.Millisecond) {
				return command.ErrLeaderUnknown
			}
			continue
		}
		// A key has expired by the leader's clock but not in log time, so the log has to advance first. The retry keeps
		// its clock reading. With a later one, a read of many keys could find newly expired keys forever.
		if c.Standalone() {
			if !c.srv.backend.Leading() || c.srv.backend.AdvanceTime() != nil {
				if err := c.advanceTimeAtLeader(); err != nil {
					return err
				}
				leaderClock, o.LeaderClock = false, false
			}
			continue
		}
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

// leaderWait returns how long a confirmed read waits for an entry, which takes an election if the leader has just died.
func (c *conn) leaderWait() time.Duration {
	if c.Standalone() {
		return outage.ReadTimeoutMin
	}
	return role.LeaderWaitTimeout
}

// advanceTimeAtLeader brings log time up to the leader's clock with an empty transaction, which may be repeated. After
// an error the read must fail: it would return a key, such as a lock, that the next leader may have given to another.
func (c *conn) advanceTimeAtLeader() error {
	return c.srv.roles.WrapCause(c.outage.Await(false, func(time.Time) error {
		p := command.NewProposal(command.Discard)
		p.AddTxn(nil, nil)
		c.propose(p)
		<-p.Done
		return p.Err
	}))
}

// tryView makes one attempt at a confirmed read. It returns false if the read is abandoned or long, because the caller
// has other connections to serve.
func (c *conn) tryView(leaderClock, noWait bool, run []batch.Item) bool {
	defer c.enter(c.scope())
	c.enter(scopeOf(&run[0]))
	c.searches.Begin()
	mark, o := c.w.Len(), c.readOptions(leaderClock)
	o.NoWait, o.Copies = noWait, (longread.Never{})
	if c.viewRun(run, o) {
		return true
	}
	c.dropReplies(mark)
	return false
}
