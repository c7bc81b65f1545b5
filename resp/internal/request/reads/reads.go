// Package reads decides what a client's read has to wait for at its level of consistency, and waits for it. Any
// goroutine may use a Confirmer, for a session that it owns.
package reads

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/limits/longread"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/outage"
)

// Backend is the Raft node. resp.Backend describes the methods.
type Backend interface {
	Leading() bool
	ConfirmRead() error
	ConfirmLease() error
	ConfirmFollowerRead(ctx context.Context) error
	QuorumMember() link.QuorumMember
	LinkUp() (up bool, ago time.Duration)
	SyncState() loading.Sync
}

// Confirmer confirms the reads of a node.
type Confirmer struct {
	backend Backend
	cfg     *config.Config
}

// NewConfirmer returns the Confirmer of a node.
func NewConfirmer(b Backend, cfg *config.Config) *Confirmer {
	return &Confirmer{backend: b, cfg: cfg}
}

const followerReadTimeout = 5 * time.Second // allows for catching up, or for an election

// Mode is what a read has to wait for.
type Mode uint8

// The modes of a read.
const (
	Local    Mode = iota // nothing: the applied state will do
	Lease                // the leader's lease, or a round
	Round                // a read-index round of the leader
	Follower             // a read index from the leader
)

// Mode returns the confirmation that this connection's reads need now. leaderClock is set if keys that have expired
// by the clock must be absent: on the leader, and at the standalone port.
func (c *Confirmer) Mode(s *session.Session) (m Mode, leaderClock bool) {
	if !c.backend.Leading() {
		if s.Standalone() && s.Consistency != "stale" {
			return Follower, true
		}
		if !tookForLeader(s) && !s.Shared.Role.ReadAtFollower.Load() {
			s.Shared.Role.ReadAtFollower.Store(true)
		}
		if c.AcceptsStale(s) {
			return Local, false
		}
		return Follower, false
	}
	s.SawLeader = true
	switch c.Consistency(s) {
	case "stale":
		return Local, true
	case "lease":
		return Lease, true
	}
	return Round, true
}

// AcceptsStale reports whether a follower serves a client's reads from its own state, without asking the leader.
func (c *Confirmer) AcceptsStale(s *session.Session) bool {
	if s.Consistency == "stale" {
		return true
	}
	return knowsReplica(s) && c.cfg.LocalFollowerReads()
}

// knowsReplica reports whether a client of a follower takes it for a replica.
func knowsReplica(s *session.Session) bool { return !s.Standalone() && !tookForLeader(s) }

// tookForLeader reports whether a client has seen this node lead. That client keeps linearizable reads until it
// reconnects.
func tookForLeader(s *session.Session) bool {
	return (s.SawLeader || s.Shared.SawLeader.Load()) && !s.ReadOnly
}

// Proof lets one confirmation serve all the input of a connection that had arrived when it began. A read needs a state
// with every write that was acknowledged before the read was sent. The node has such a state once it has applied a read
// index that was taken, or an entry that was proposed, after the read arrived. And its state never goes back.
//
// The zero value proves nothing.
type Proof struct {
	// Input is the number of bytes that had arrived.
	Input int64
	// Holds is set by such a read index or entry. Leading is the node's role at that time, on which its clock depends.
	Holds, Leading bool
}

// NoteInput must be told how many bytes have arrived before each use of the Proof.
func (p *Proof) NoteInput(bytes int64) {
	if bytes != p.Input {
		*p = Proof{Input: bytes}
	}
}

// Confirm is ConfirmWith for a read that shares its confirmation with no other.
func (c *Confirmer) Confirm(s *session.Session) (leaderClock bool, err error) {
	return c.ConfirmWith(s, new(Proof))
}

// ConfirmWith waits until reads may be served. It retries for role.LeaderWaitTimeout, to ride out a change of leader.
// That time counts from the first failure, since the first attempt may have waited for a leader that was silent.
func (c *Confirmer) ConfirmWith(s *session.Session, proof *Proof) (leaderClock bool, err error) {
	if mode, _ := c.Mode(s); mode == Follower && knowsReplica(s) {
		return c.confirmAtReplica(s, proof)
	}
	var failed time.Time
	for {
		leaderClock, err = c.ConfirmOnce(s, proof, time.Time{})
		if isFinal(err) {
			return leaderClock, err
		}
		if failed.IsZero() {
			failed = time.Now()
		}
		if time.Since(failed) > role.LeaderWaitTimeout || !tick.Sleep(s.Ctx, role.LeaderRetry) {
			return leaderClock, err
		}
	}
}

// isFinal reports whether another attempt is needless or futile.
func isFinal(err error) bool {
	return err == nil || errors.Is(err, command.ErrClosed) || errors.Is(err, command.ErrFailed)
}

// ErrMasterDown is the error of a read at a follower that does not follow a leader.
const ErrMasterDown = Refusal(role.ErrMasterDown)

// confirmAtReplica is ConfirmWith for a client that knows this node as a replica. Such a client has no leader to look
// for, so its read waits for as long as an election may take. A node that has been without a leader for longer than
// that waits only briefly, so that the client can try another.
func (c *Confirmer) confirmAtReplica(s *session.Session, proof *Proof) (leaderClock bool, err error) {
	if c.backend.SyncState().Halted {
		return false, c.replicaError(command.ErrReadTimeout)
	}
	began := time.Now()
	deadline := began.Add(outage.ReadTimeoutMin)
	for {
		if leaderClock, err = c.ConfirmOnce(s, proof, deadline); isFinal(err) {
			return leaderClock, err
		}
		_, silence := c.backend.LinkUp()
		cutOff := silence > outage.ReadTimeoutMin && time.Since(began) > role.LeaderWaitTimeout
		if cutOff || time.Until(deadline) <= role.LeaderRetry || !tick.Sleep(s.Ctx, role.LeaderRetry) {
			return leaderClock, c.replicaError(err)
		}
	}
}

// replicaError words the failure of confirmAtReplica as Redis does, unless those words would be untrue: if the follower
// only lags, or replica-serve-stale-data is yes.
func (c *Confirmer) replicaError(err error) error {
	heard, _ := c.backend.LinkUp()
	state := c.backend.SyncState()
	lags := errors.Is(err, command.ErrReadTimeout) && heard && !state.Behind && !state.Halted
	if lags || c.cfg.Bool("replica-serve-stale-data") {
		return err
	}
	return ErrMasterDown
}

// ConfirmOnce is one attempt of Confirm. A follower gives it up at the deadline, unless that is zero.
func (c *Confirmer) ConfirmOnce(s *session.Session, proof *Proof, deadline time.Time) (leaderClock bool, err error) {
	mode, leaderClock := c.Mode(s)
	leading := mode != Follower
	if proof.Holds && proof.Leading == leading {
		return leaderClock, nil
	}
	switch b := c.backend; mode {
	case Local:
		return leaderClock, nil
	case Lease:
		return leaderClock, b.ConfirmLease()
	case Round:
		err = b.ConfirmRead()
	case Follower:
		if deadline.IsZero() {
			deadline = time.Now().Add(followerReadTimeout)
		}
		ctx, cancel := context.WithDeadline(s.Ctx, deadline)
		defer cancel()
		err = b.ConfirmFollowerRead(ctx)
	}
	proof.Holds = err == nil
	proof.Leading = leading
	return leaderClock, err
}

// PrepareForProxy calls done when reads may run that a proxy confirms with the read quorum of that digest. After an
// error they need the node's own confirmation.
func (c *Confirmer) PrepareForProxy(digest uint64, done func(error)) {
	c.backend.QuorumMember().PrepareRead(digest, done)
}

// AwaitForProxy waits for the result of PrepareForProxy.
func (c *Confirmer) AwaitForProxy(digest uint64) error {
	result := make(chan error, 1)
	c.PrepareForProxy(digest, func(err error) { result <- err })
	return <-result
}

// Consistency returns the level of consistency at which the leader serves a client.
func (c *Confirmer) Consistency(s *session.Session) string {
	if s.Consistency != "" {
		return s.Consistency
	}
	level := c.cfg.String("read-consistency")
	if level == "stale" && s.Standalone() { // Its clients could not tell which node gives them stale data.
		return "linearizable"
	}
	return level
}

// Refusal is an error that is the whole text of its reply.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// ErrorText returns an error that clients may safely retry on any node.
func ErrorText(err error) string {
	if errors.Is(err, longread.ErrGivenUp) || errors.As(err, new(Refusal)) {
		return err.Error()
	}
	return fmt.Sprintf("CLUSTERDOWN the read was not served: %v", err)
}
