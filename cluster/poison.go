package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/poison"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/transport"
)

// This file connects package poison to Raft and to the other nodes (docs/adr/0043).

// ParkedEntry describes an entry that a node does not apply, because it has died in it more than once.
type ParkedEntry = poison.Entry

// ApplyProgress is a word of memory that outlives the process. A Storage that has one offers it by the method
// ApplyProgress() ApplyProgress; without it a node never parks.
type ApplyProgress = poison.Progress

// The operations on a parked entry, under the names that operators use.
const (
	OpVoidEntry  = "void-entry"
	OpRetryEntry = "retry-entry"
	opAskEntry   = "ask"
)

// ErrVoidTryAgain ends an error of VoidEntry that will pass, such as an election or a node that is not parked yet.
var ErrVoidTryAgain = poison.ErrTryAgain

var errParked = errors.New("this node is parked at an entry that it cannot apply")

func (n *Node) openGuard() (*poison.Guard, error) {
	s := n.cfg.Storage
	cfg := poison.Config{
		Stable: s.Stable(), Log: n.logs, Proves: fsm.Level(s.Level()) >= fsm.LevelGuards, Fail: n.StorageFailed,
	}
	if p, ok := s.(interface{ ApplyProgress() ApplyProgress }); ok {
		cfg.Progress = p.ApplyProgress()
	}
	return poison.Open(cfg)
}

// parkedPeriod is how often a parked node looks at the others.
const parkedPeriod = 200 * time.Millisecond

// whileParked runs until the node goes on from e. It tries again when that is due, and leaves leadership to a node that
// is past the entry.
func (n *Node) whileParked(e *ParkedEntry) {
	n.log.Error("this node has died more than once while applying one entry, and applies no more; see docs/DISASTER.md",
		"index", e.Index, "time", e.Time, "command", e.What, "deaths", e.Deaths)
	guard, since := n.applier.guard, time.Now()
	for guard.Parked() == e && sleep(parkedPeriod, n.stopping, nil) {
		members := n.ClusterStatus(context.Background()).Members
		past := func(m MemberStatus) bool { return m.State != stateUnreachable && m.AppliedIndex >= e.Index }
		if time.Since(since) >= poison.RetryDelay(e.Deaths, slices.ContainsFunc(members, past)) {
			_ = guard.Retry() // It is refused while the cluster decides, and repeated in the next round.
		}
		n.applier.resume()
		i := slices.IndexFunc(members, func(m MemberStatus) bool { return m.Voter && past(m) })
		if i >= 0 && guard.Parked() == e && n.raft.State() == raft.Leader {
			n.handOver(members[i].ID)
		}
	}
}

// handOver transfers the leadership of a parked node, which serves no clients and so has nothing to drain.
func (n *Node) handOver(id string) {
	s, _ := n.server(id)
	s.Address = raft.ServerAddress(n.book.Resolve(s))
	n.pipelines.keepAwake(true)
	defer n.pipelines.keepAwake(false)
	err := n.awaitTarget(context.Background(), s)
	if err == nil {
		err = n.wait(n.raft.LeadershipTransferToServer(s.ID, s.Address))
	}
	if err != nil {
		n.log.Warn("this node is parked, but the leadership transfer failed", "to", id, "err", err)
	}
}

// parkedRequest is the request of methodParked.
type parkedRequest struct {
	Op     string        `json:"op"`
	Index  uint64        `json:"index,omitempty"`
	Ballot poison.Ballot `json:"ballot,omitzero"`
	Retire []string      `json:"retire,omitempty"`
}

type parkedResponse struct {
	Answer   poison.Answer `json:"answer,omitempty"`
	Instance string        `json:"instance"`
	Retries  bool          `json:"retries,omitempty"`
}

func (n *Node) handleParked(_ transport.Identity, body []byte) ([]byte, error) {
	var req parkedRequest
	if err := json.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), adminTimeout)
	defer cancel()
	resp, err := n.serveParked(ctx, req)
	if err != nil {
		return nil, err
	}
	return json.Marshal(resp)
}

func (n *Node) serveParked(ctx context.Context, req parkedRequest) (resp parkedResponse, err error) {
	resp.Instance = n.cfg.Storage.Instance()
	switch req.Op {
	case opAskEntry:
		resp.Answer, err = n.applier.guard.Ask(req.Index, n.applier.index(), req.Ballot)
		if resp.Answer == poison.Unseen && n.Status().OldCopy != "" { // it has forgotten what it did after the copy
			resp.Answer = poison.Doubtful
		}
	case OpRetryEntry:
		err = n.applier.guard.Retry()
		if resp.Retries = err == nil; errors.Is(err, poison.ErrNotParked) {
			err = nil
		}
	case OpVoidEntry:
		err = n.voidAsLeader(ctx, req.Index, req.Retire)
	default:
		err = fmt.Errorf("%w: unknown operation %q", ErrRefusedOp, req.Op)
	}
	return resp, err
}

// callParked sends a request to a member, which may be this node.
func (n *Node) callParked(ctx context.Context, to transport.Target, req parkedRequest) (parkedResponse, error) {
	if to.NodeID == n.cfg.NodeID {
		return n.serveParked(ctx, req)
	}
	var resp parkedResponse
	err := n.callJSON(ctx, to, methodParked, req, &resp)
	return resp, err
}

// RetryEntry makes every parked member that it reaches try its entry again.
func (n *Node) RetryEntry(ctx context.Context) error {
	var errs []error
	retries := false
	for _, m := range n.ClusterStatus(ctx).Members {
		if m.Parked == nil {
			continue
		}
		resp, err := n.callParked(ctx, transport.Target{NodeID: m.ID, Addr: m.RaftAddr}, parkedRequest{Op: OpRetryEntry})
		if retries = retries || resp.Retries; err != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", m.ID, err))
		}
	}
	if !retries && len(errs) == 0 {
		return fmt.Errorf("%w: no node is parked", ErrRefusedOp)
	}
	return errors.Join(errs...)
}

// VoidEntry makes the entry that all members are parked at void, from any node. Members in retire are removed from the
// cluster if they cannot prove that no client saw the entry. It may be repeated after any error.
func (n *Node) VoidEntry(ctx context.Context, index uint64, retire []string) error {
	to, known := n.leaderTarget()
	if n.raft.State() == raft.Leader {
		to.NodeID = n.cfg.NodeID
	} else if !known {
		return fmt.Errorf("%w; %w", command.ErrLeaderUnknown, ErrVoidTryAgain)
	}
	_, err := n.callParked(ctx, to, parkedRequest{Op: OpVoidEntry, Index: index, Retire: retire})
	if _, answered := errors.AsType[*transport.RemoteError](err); err != nil && !answered && to.NodeID != n.cfg.NodeID {
		return fmt.Errorf("the leader does not answer: %w; %w", err, ErrVoidTryAgain)
	}
	return err
}

func (n *Node) voidAsLeader(ctx context.Context, index uint64, retire []string) error {
	if err := n.lockMembership(ctx); err != nil {
		return err
	}
	defer n.unlockMembership()
	v := voiding{n, n.raft.CurrentTerm()}
	own, _ := n.applier.guard.Ask(index, n.applier.index(), poison.Ballot{}) // only a promise can fail
	e := n.applier.guard.Parked()
	switch {
	case own == poison.Voided:
		return nil
	case own == poison.Finished:
		return fmt.Errorf("%w: node %s has finished entry %d, so clients may have seen it", ErrRefusedOp, n.cfg.NodeID, index)
	case n.Leading() || e != nil && e.Index != index:
		return fmt.Errorf("%w: the leader is not parked at entry %d", ErrRefusedOp, index)
	case e == nil || !v.leads():
		return fmt.Errorf("the leader is not parked at entry %d yet; %w", index, ErrVoidTryAgain)
	case !e.Voidable:
		return fmt.Errorf("%w: the cluster cannot do without %s", ErrRefusedOp, e)
	case n.machine.Level() < fsm.LevelGuards:
		return fmt.Errorf("%w: the cluster's upgrade to level %d is not final", ErrRefusedOp, fsm.LevelGuards)
	}
	n.applier.ballots++
	if err := poison.Void(ctx, v, index, poison.Ballot{Term: v.term, Serial: n.applier.ballots}, retire); err != nil {
		return fmt.Errorf("%w: %w", ErrRefusedOp, err)
	}
	n.log.Warn("made an entry void", "index", index, "time", e.Time, "command", e.What)
	return nil
}

// voiding adapts the parked leader of one term to poison.Cluster.
type voiding struct {
	n    *Node
	term uint64
}

func (v voiding) leads() bool {
	return v.n.raft.State() == raft.Leader && v.n.raft.CurrentTerm() == v.term
}

// Members includes the nodes that entries behind the parked one have removed.
func (v voiding) Members() (ids []string) {
	for _, m := range v.n.machine.Cluster().Members {
		ids = append(ids, m.ID)
	}
	for _, s := range v.n.configuration().Servers {
		ids = append(ids, string(s.ID))
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

func (v voiding) Ask(ctx context.Context, id string, index uint64, b poison.Ballot) (poison.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, aliveWithin)
	defer cancel()
	m, recorded := v.n.machine.Member(id)
	s, in := v.n.server(id)
	if !in {
		s = raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(m.RaftAddr)}
	}
	req := parkedRequest{Op: opAskEntry, Index: index, Ballot: b}
	resp, err := v.n.callParked(ctx, v.n.target(s), req)
	for err != nil && v.n.sleep(ctx, parkedPeriod) { // A node that has just restarted must not count as lost.
		resp, err = v.n.callParked(ctx, v.n.target(s), req)
	}
	switch {
	case err != nil:
		return "", err
	case recorded && resp.Instance != m.Instance:
		return "", errors.New("it has lost its data directory")
	case !in && resp.Answer != poison.Finished: // no verdict would reach it
		return "", errors.New("it was removed")
	}
	return resp.Answer, nil
}

// Retire changes Raft's configuration. The reconciler forgets the members' records once the cluster serves again.
func (v voiding) Retire(ids []string) error {
	n := v.n
	if slices.Contains(ids, n.cfg.NodeID) {
		for s := range n.others(n.configuration().Servers) {
			if s.Suffrage == raft.Voter && !slices.Contains(ids, string(s.ID)) {
				n.handOver(string(s.ID))
				return fmt.Errorf("the leader must be retired by another node; %w", ErrVoidTryAgain)
			}
		}
		return errors.New("no voter would remain")
	}
	for _, id := range ids {
		if _, in := n.server(id); !in {
			continue
		}
		if err := n.wait(n.raft.RemoveServer(raft.ServerID(id), 0, n.opTimeout())); !committed(err) {
			return fmt.Errorf("retire node %s: %w; %w", id, err, ErrVoidTryAgain)
		}
		n.log.Warn("retired a node that cannot prove that no client saw an entry", "member", id)
	}
	return nil
}

// Log does not give up within the term, because the members' promises would otherwise bind them for good.
func (v voiding) Log(verdict poison.Verdict) error {
	for v.leads() {
		if committed(v.n.applyEntry(fsm.EntryVoid, verdict, v.n.machine.Now())) && v.n.raft.CurrentTerm() == v.term {
			return nil
		}
		if !sleep(parkedPeriod, v.n.stopping, nil) {
			break
		}
	}
	return fmt.Errorf("the leader has changed; %w", ErrVoidTryAgain)
}

// committed interprets the result of an entry that a parked leader has logged.
func committed(err error) bool { return err == nil || errors.Is(err, errParked) }
