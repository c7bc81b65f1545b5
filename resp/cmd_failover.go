package resp

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// failoverOptions are FAILOVER's arguments.
type failoverOptions struct {
	abort, force bool
	target       string // host:port, "" for any
	timeout      time.Duration
}

// parseFailover reads the arguments by Redis 7.0's rules: each option once, ABORT alone.
func parseFailover(args [][]byte) (o failoverOptions, errText string) {
	if len(args) == 2 && command.IsWord(args[1], "abort") {
		return failoverOptions{abort: true}, ""
	}
	for i := 1; i < len(args); i++ {
		left := len(args) - 1 - i
		switch {
		case command.IsWord(args[i], "timeout") && left >= 1 && o.timeout == 0:
			ms, ok := command.ParseInt(args[i+1])
			if !ok {
				return o, command.ErrNotInteger
			}
			if ms <= 0 {
				return o, "ERR FAILOVER timeout must be greater than 0"
			}
			o.timeout = wire.Millis(ms)
			i++
		case command.IsWord(args[i], "to") && left >= 2 && o.target == "":
			port, ok := command.ParseInt(args[i+2])
			if !ok {
				return o, command.ErrNotInteger
			}
			o.target = net.JoinHostPort(string(args[i+1]), strconv.FormatInt(port, 10))
			i += 2
		case command.IsWord(args[i], "force") && !o.force:
			o.force = true
		default:
			return o, command.ErrSyntax
		}
	}
	return o, ""
}

func failover(c *conn, args [][]byte) {
	o, errText := parseFailover(args)
	switch {
	case errText != "":
	case o.abort:
		errText = c.abortFailover()
	default:
		errText = c.srv.failoverTo(o)
	}
	c.replyOK(errText)
}

// abortTimeout is how long FAILOVER ABORT waits for a leadership transfer that cannot be stopped at once.
const abortTimeout = time.Second

func (c *conn) abortFailover() (errText string) {
	ctx, cancel := context.WithTimeout(c.Ctx, c.srv.timeouts.abortFailover)
	defer cancel()
	wasLeading := c.srv.backend.Leading()
	found, err := c.srv.abortFailover(ctx)
	switch {
	case !found:
		return "ERR No failover in progress."
	case err != nil:
		return "ERR the failover has gone too far to be stopped at once; see master_failover_state"
	case wasLeading && !c.srv.backend.Leading():
		return "ERR the failover could not be stopped: leadership has moved"
	}
	return ""
}

// failoverTo validates the options in Redis's order and starts the failover.
func (s *Server) failoverTo(o failoverOptions) (errText string) {
	if s.failoverPhase() != noFailover {
		return "ERR FAILOVER already in progress."
	}
	v := s.roles.Role()
	if !v.Master {
		return "ERR FAILOVER is not valid when server is a replica."
	}
	if len(v.Replicas) == 0 {
		return "ERR FAILOVER requires connected replicas."
	}
	if o.force && (o.timeout == 0 || o.target == "") {
		return "ERR FAILOVER with force option requires both a timeout and target HOST and IP."
	}
	if errText := s.checkTarget(v.Replicas, o.target); errText != "" {
		return errText
	}
	if o.force {
		return "ERR FAILOVER with the FORCE option is not supported: it could lose acknowledged writes"
	}
	if !s.startFailover(o.target, o.timeout) {
		return "ERR FAILOVER already in progress."
	}
	return ""
}

// checkTarget verifies that the target can lead or, if none is given, that some replica can.
func (s *Server) checkTarget(replicas []info.Replica, target string) (errText string) {
	for _, r := range replicas {
		switch here := net.JoinHostPort(r.Host, strconv.Itoa(r.Port)) == target; {
		case target == "" && r.Voter:
			return ""
		case !here:
		case !r.Online:
			return "ERR FAILOVER target replica is not online."
		case !r.Voter:
			return "ERR FAILOVER target replica has no vote, so it cannot lead: it is still catching up, or was demoted."
		default:
			return ""
		}
	}
	if target == "" {
		return "ERR FAILOVER requires connected replicas."
	}
	if s.backend.Member(target) && target != s.backend.NodeInfo().RespAddr {
		return "ERR FAILOVER target replica is not online."
	}
	return "ERR FAILOVER target HOST and PORT is not a replica."
}

// failoverPhase is INFO's master_failover_state.
type failoverPhase uint8

const (
	noFailover failoverPhase = iota
	waitingForSync
	failoverInProgress
)

func (p failoverPhase) String() string {
	return [...]string{"no-failover", "waiting-for-sync", "failover-in-progress"}[p]
}

// failoverState tracks the running FAILOVER. There is at most one, and the zero value means none.
type failoverState struct {
	mu     sync.Mutex
	phase  failoverPhase
	cancel context.CancelFunc // ends the run
	done   chan struct{}      // closed when it has ended
}

// failoverPhase also reports leadership transfers that other commands have started.
func (s *Server) failoverPhase() failoverPhase {
	s.failover.mu.Lock()
	p := s.failover.phase
	s.failover.mu.Unlock()
	if p == noFailover && s.backend.TransferInProgress() {
		return failoverInProgress
	}
	return p
}

// startFailover starts a leadership transfer to the member at target, or to any member if that is empty. timeout limits
// the wait for the target to catch up; 0 means no limit. It returns false if a failover is running or the server is
// closed.
func (s *Server) startFailover(target string, timeout time.Duration) bool {
	s.mu.Lock() // orders wg.Add with Close
	defer s.mu.Unlock()
	f := &s.failover
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.closed || f.phase != noFailover {
		return false
	}
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan struct{})
	f.phase, f.cancel, f.done = waitingForSync, cancel, done
	s.wg.Go(func() {
		defer close(done)
		defer cancel()
		err := s.runFailover(ctx, target, timeout)
		f.mu.Lock()
		f.phase = noFailover
		f.mu.Unlock()
		if err != nil {
			s.log.Warn("FAILOVER did not move leadership", "to", target, "err", err)
		}
	})
	return true
}

// abortFailover cancels the running failover, if there is one, and waits for it to end.
func (s *Server) abortFailover(ctx context.Context) (found bool, err error) {
	f := &s.failover
	f.mu.Lock()
	if f.phase == noFailover {
		f.mu.Unlock()
		return false, nil
	}
	f.cancel()
	done := f.done
	f.mu.Unlock()
	select {
	case <-done:
		return true, nil
	case <-ctx.Done():
		return true, ctx.Err()
	}
}

var (
	errNotSynced     = errors.New("the replica did not catch up in time")
	errNoLongerLeads = errors.New("this node is no longer the leader")
)

func (s *Server) runFailover(ctx context.Context, target string, timeout time.Duration) error {
	catchUp, cancel := ctx, context.CancelFunc(func() {})
	if timeout > 0 {
		catchUp, cancel = context.WithTimeoutCause(ctx, timeout, errNotSynced)
	}
	defer cancel()
	if err := s.awaitSync(catchUp, target); err != nil {
		return err
	}
	s.failover.mu.Lock()
	s.failover.phase = failoverInProgress
	s.failover.mu.Unlock()
	move, cancel := context.WithTimeout(ctx, s.cfg.Duration("handover-timeout-ms"))
	defer cancel()
	return s.backend.TransferLeadershipTo(move, target)
}

const syncPeriod = 10 * time.Millisecond // how often FAILOVER checks its target's progress

// awaitSync waits until a voter, the one at target if given, has reached this node's current index. That keeps the
// transfer short, which matters because it holds writes back while it replicates the rest.
func (s *Server) awaitSync(ctx context.Context, target string) error {
	index := s.backend.NodeInfo().AppliedIndex
	all := len(s.backend.Replicas()) + 1 // unreachable, so each wait below lasts its full period
	for {
		if !s.backend.Leading() {
			return errNoLongerLeads
		}
		for _, r := range s.roles.Replicas() {
			if r.Online && r.Voter && r.Applied >= index && (target == "" || r.RespAddr == target) {
				return nil
			}
		}
		step, cancel := context.WithTimeout(ctx, syncPeriod)
		s.backend.WaitReplicas(step, index, all) // This polls the replicas' offsets.
		<-step.Done()
		cancel()
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
}
