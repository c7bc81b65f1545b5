package poison

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/transport"
)

// The operations on a parked entry, under the names that operators use.
const (
	OpVoidEntry  = "void-entry"
	OpRetryEntry = "retry-entry"
	opAskEntry   = "ask"
)

// ErrParked is the result of an entry that is committed, but that a parked node has set aside.
var ErrParked = errors.New("this node is parked at an entry that it cannot apply")

// Host is the node that may be parked.
type Host interface {
	// Applied returns the last applied index. Resume applies what was set aside, if the guard allows it.
	Applied() uint64
	Resume()
	// Leading reports whether the node serves as the leader, which a parked one does not.
	Leading() bool
	// OldCopy reports whether the node runs on an old copy of its data.
	OldCopy() bool
	// Members collects the status of all members.
	Members(ctx context.Context) []api.MemberStatus
	// HandOver tries to transfer Raft's leadership.
	HandOver(id string)
	// RemoveServer changes Raft's configuration, and LogVerdict logs an fsm.EntryVoid. Both wait for the result.
	RemoveServer(id string) error
	LogVerdict(v Verdict) error
}

// State is the applied log. *fsm.Machine implements it.
type State interface {
	Cluster() fsm.Cluster
	Member(id string) (fsm.Member, bool)
	Level() fsm.Level
}

// Locker is the lock that serializes changes of the membership.
type Locker interface {
	Lock(ctx context.Context) error
	Unlock()
}

// ParkingConfig configures a Parking. All fields are required.
type ParkingConfig struct {
	// ID and Instance are those of this node and of its data directory.
	ID, Instance string
	// Stopping is closed when Raft's shutdown begins.
	Stopping <-chan struct{}

	Guard      *Guard
	State      State
	Membership Locker
	Raft       *raftview.View
	RPC        *peerrpc.Client
	Life       *lifecycle.Group
	Logger     *slog.Logger
}

// Parking connects a Guard to Raft and to the other nodes: it gets a parked node going again, by itself or at an
// operator's request.
type Parking struct {
	cfg     ParkingConfig
	host    Host
	ballots uint64 // counts the attempts to make an entry void; guarded by the membership lock
}

// NewParking returns a Parking. Its owner registers Handle with the transport.
func NewParking(cfg ParkingConfig, host Host) *Parking { return &Parking{cfg: cfg, host: host} }

// parkedPeriod is how often a parked node looks at the others.
const parkedPeriod = 200 * time.Millisecond

// WhileParked runs until the node goes on from e. It tries again when that is due, and leaves leadership to a node that
// is past the entry.
func (p *Parking) WhileParked(e *Entry) {
	p.cfg.Logger.Error("this node has died more than once while applying one entry, and applies no more; see "+
		"docs/operate/DISASTER.md",
		"index", e.Index, "time", e.Time, "command", e.What, "deaths", e.Deaths)
	guard, since := p.cfg.Guard, time.Now()
	for guard.Parked() == e && lifecycle.Sleep(parkedPeriod, p.cfg.Stopping, nil) {
		members := p.host.Members(context.Background())
		past := func(m api.MemberStatus) bool { return m.State != api.StateUnreachable && m.AppliedIndex >= e.Index }
		if time.Since(since) >= RetryDelay(e.Deaths, slices.ContainsFunc(members, past)) {
			_ = guard.Retry() // It is refused while the cluster decides, and repeated in the next round.
		}
		p.host.Resume()
		i := slices.IndexFunc(members, func(m api.MemberStatus) bool { return m.Voter && past(m) })
		if i >= 0 && guard.Parked() == e && p.cfg.Raft.State() == raft.Leader {
			p.host.HandOver(members[i].ID)
		}
	}
}

// parkedRequest is the request of peerrpc.MethodParked.
type parkedRequest struct {
	Op     string   `json:"op"`
	Index  uint64   `json:"index,omitempty"`
	Ballot Ballot   `json:"ballot,omitzero"`
	Retire []string `json:"retire,omitempty"`
}

type parkedResponse struct {
	Answer   Answer `json:"answer,omitempty"`
	Instance string `json:"instance"`
	Retries  bool   `json:"retries,omitempty"`
}

// Handle serves peerrpc.MethodParked.
func (p *Parking) Handle(_ transport.Identity, body []byte) ([]byte, error) {
	var req parkedRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), api.AdminTimeout)
	defer cancel()
	resp, err := p.serveParked(ctx, req)
	if err != nil {
		return nil, err
	}
	return json.Marshal(resp)
}

func (p *Parking) serveParked(ctx context.Context, req parkedRequest) (resp parkedResponse, err error) {
	resp.Instance = p.cfg.Instance
	switch req.Op {
	case opAskEntry:
		resp.Answer, err = p.cfg.Guard.Ask(req.Index, p.host.Applied(), req.Ballot)
		if resp.Answer == Unseen && p.host.OldCopy() { // it has forgotten what it did after the copy
			resp.Answer = Doubtful
		}
	case OpRetryEntry:
		err = p.cfg.Guard.Retry()
		resp.Retries = err == nil
		if errors.Is(err, ErrNotParked) {
			err = nil
		}
	case OpVoidEntry:
		err = p.voidAsLeader(ctx, req.Index, req.Retire)
	default:
		err = fmt.Errorf("%w: unknown operation %q", api.ErrRefusedOp, req.Op)
	}
	return resp, err
}

// callParked sends a request to a member, which may be this node.
func (p *Parking) callParked(ctx context.Context, to transport.Target, req parkedRequest) (parkedResponse, error) {
	if to.NodeID == p.cfg.ID {
		return p.serveParked(ctx, req)
	}
	var resp parkedResponse
	err := p.cfg.RPC.CallJSON(ctx, to, peerrpc.MethodParked, req, &resp)
	return resp, err
}

// RetryEntry makes every parked member that it reaches try its entry again.
func (p *Parking) RetryEntry(ctx context.Context) error {
	var errs []error
	retries := false
	for _, m := range p.host.Members(ctx) {
		if m.Parked == nil {
			continue
		}
		resp, err := p.callParked(ctx, transport.Target{NodeID: m.ID, Addr: m.RaftAddr},
			parkedRequest{Op: OpRetryEntry})
		retries = retries || resp.Retries
		if err != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", m.ID, err))
		}
	}
	if !retries && len(errs) == 0 {
		return fmt.Errorf("%w: no node is parked", api.ErrRefusedOp)
	}
	return errors.Join(errs...)
}

// VoidEntry makes the entry that all members are parked at void, from any node. Members in retire are removed from the
// cluster if they cannot prove that no client saw the entry. It may be repeated after any error.
func (p *Parking) VoidEntry(ctx context.Context, index uint64, retire []string) error {
	to, known := p.cfg.RPC.Leader()
	if p.cfg.Raft.State() == raft.Leader {
		to.NodeID = p.cfg.ID
	} else if !known {
		return fmt.Errorf("%w; %w", command.ErrLeaderUnknown, ErrTryAgain)
	}
	_, err := p.callParked(ctx, to, parkedRequest{Op: OpVoidEntry, Index: index, Retire: retire})
	if _, answered := errors.AsType[*transport.RemoteError](err); err != nil && !answered && to.NodeID != p.cfg.ID {
		return fmt.Errorf("the leader does not answer: %w; %w", err, ErrTryAgain)
	}
	return err
}

func (p *Parking) voidAsLeader(ctx context.Context, index uint64, retire []string) error {
	if err := p.cfg.Membership.Lock(ctx); err != nil {
		return err
	}
	defer p.cfg.Membership.Unlock()
	v := voiding{p, p.cfg.Raft.CurrentTerm()}
	own, _ := p.cfg.Guard.Ask(index, p.host.Applied(), Ballot{}) // only a promise can fail
	e := p.cfg.Guard.Parked()
	switch {
	case own == Voided:
		return nil
	case own == Finished:
		return fmt.Errorf("%w: node %s has finished entry %d, so clients may have seen it", api.ErrRefusedOp, p.cfg.ID,
			index)
	case p.host.Leading() || e != nil && e.Index != index:
		return fmt.Errorf("%w: the leader is not parked at entry %d", api.ErrRefusedOp, index)
	case e == nil || !v.leads():
		return fmt.Errorf("the leader is not parked at entry %d yet; %w", index, ErrTryAgain)
	case !e.Voidable:
		return fmt.Errorf("%w: the cluster cannot do without %s", api.ErrRefusedOp, e)
	case p.cfg.State.Level() < release.LevelGuards:
		return fmt.Errorf("%w: the cluster's upgrade to level %d is not final", api.ErrRefusedOp, release.LevelGuards)
	}
	p.ballots++
	if err := Void(ctx, v, index, Ballot{Term: v.term, Serial: p.ballots}, retire); err != nil {
		return fmt.Errorf("%w: %w", api.ErrRefusedOp, err)
	}
	p.cfg.Logger.Warn("made an entry void", "index", index, "time", e.Time, "command", e.What)
	return nil
}
