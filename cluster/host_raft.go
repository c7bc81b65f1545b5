package cluster

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/election"
	"github.com/redoubtdb/redoubt/cluster/internal/consensus/outbound"
	"github.com/redoubtdb/redoubt/cluster/internal/disk/compaction"
	"github.com/redoubtdb/redoubt/cluster/internal/members/admission"
	"github.com/redoubtdb/redoubt/cluster/internal/members/membership"
	"github.com/redoubtdb/redoubt/cluster/internal/members/zones"
	"github.com/redoubtdb/redoubt/cluster/internal/status/health"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/nodestate"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/transport"
)

// raftHost adapts a Node to the interfaces of the parts in raft_parts.go, which document its methods. It is a type of
// its own so that Node does not export them.
type raftHost struct{ *Node }

// For several parts.

func (h raftHost) Applied() uint64          { return h.applier.index() }
func (h raftHost) SnapshotIndex() uint64    { return h.snapshotIndex() }
func (h raftHost) IsWitness(id string) bool { return h.members.IsWitness(id) }
func (h raftHost) Admitted() bool           { return h.roster.Admitted() }
func (h raftHost) Fail(err error)           { h.fatal(err) }

// serverID returns the id by which Raft knows the member of a name.
func (h raftHost) serverID(name raft.ServerID) raft.ServerID {
	id, _ := h.view.ServerID(string(name))
	return id
}

// For package election.

func (h raftHost) Active() bool {
	return h.Admitted() && !h.Removed() && h.Failed() == nil
}

func (h raftHost) CampaignDelay() time.Duration {
	if h.isOutvoted() { // It could only hand over.
		return h.cfg.Profile.Election / 2
	}
	return h.slowDisk.CampaignDelay()
}

func (h raftHost) Campaign(wanted func() bool)  { h.filter.Campaign(wanted) }
func (h raftHost) AwaitVerified(id string) bool { return h.clones.AwaitVerified(id) }

func (h raftHost) CheckListening(addr string, timeout time.Duration) error {
	return h.cfg.Peers.CheckListening(addr, timeout)
}

func (h raftHost) RequestPreVote(
	id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	return h.replication.RequestPreVote(h.serverID(id), to, req, resp)
}

// For package rpcfilter.

func (h raftHost) Screen(message any) error      { return h.rollback.Load().Screen(message) }
func (h raftHost) Forked(id string) bool         { return h.rollback.Load().Forked(id) }
func (h raftHost) Flush() error                  { return h.logs.Flush() }
func (h raftHost) CheckSpace(rpc raft.RPC) error { return h.disk.CheckRPC(rpc) }
func (h raftHost) StateIndex() (uint64, bool)    { return h.machine.Index(), h.applier.err() == nil }

func (h raftHost) Receive(snapshot io.Reader, size int64) io.Reader {
	return h.health.Progress.Receive(snapshot, size)
}

func (h raftHost) Replay(req *raft.InstallSnapshotRequest) *raft.AppendEntriesRequest {
	return compaction.ReplayRequest(h.cfg.Storage, req, h.raft.CurrentTerm(), h.raft.CommitIndex())
}

// For package outbound.

func (h raftHost) Consumer() <-chan raft.RPC { return h.filter.Consumer() }
func (h raftHost) IdleSleep() time.Duration {
	return outbound.IdleSleep(h.cfg.Profile)
}

func (h raftHost) Leads(term uint64) bool {
	r := h.running.Load()
	return r != nil && r.State() == raft.Leader && r.CurrentTerm() == term
}

func (h raftHost) CheckPreVote(voter raft.ServerID, req *raft.RequestPreVoteRequest) error {
	return h.checkCampaign(voter, req)
}

var errNotAdmitted = errors.New("this node's log does not have it as a member")

func (h raftHost) checkCampaign(voter raft.ServerID, request any) error {
	if err := h.rollback.Load().CheckCampaign(voter, request); err != nil {
		return err
	}
	if !h.Admitted() {
		return errNotAdmitted
	}
	return nil
}

func (h raftHost) PrepareVote(voter raft.ServerID, req *raft.RequestVoteRequest) (*raft.RequestVoteRequest, error) {
	if err := h.checkCampaign(voter, req); err != nil {
		return nil, err
	}
	return h.voter.PrepareRequest(req)
}

func (h raftHost) PrepareTransfer(req *raft.TimeoutNowRequest) *raft.TimeoutNowRequest {
	return election.NameTerm(req, h.Transfers().SentIn())
}

func (h raftHost) SendSnapshot(to raft.ServerID, send func() error) error {
	if err := h.Outvoted(); err != nil { // The snapshot may have the damage.
		return err
	}
	if err := h.checkMemoryOf(to, h.disk.Snapshots.NewestMemory()); err != nil {
		return err
	}
	defer h.disk.Sending()()
	return send()
}

func (h raftHost) checkMemoryOf(id raft.ServerID, dataBytes int64) error {
	member, _ := h.machine.Member(serverid.Name(id))
	return h.capacity.CheckMember(member, dataBytes)
}

func (h raftHost) LacksRoom(id raft.ServerID, snapshotBytes int64) bool {
	return h.checkMemoryOf(id, h.disk.Snapshots.NewestMemory()) != nil ||
		h.disk.PeerLacksRoom(serverid.Name(id), snapshotBytes)
}

func (h raftHost) ShrinkSnapshot(id raft.ServerID) {
	memory := h.machine.HeldMemory()
	fits := h.checkMemoryOf(id, memory) == nil && !h.disk.PeerLacksRoom(serverid.Name(id), h.disk.NextSnapshotSize())
	if fits && memory < h.disk.Snapshots.NewestMemory() {
		h.compactor.Renew()
	}
}

func (h raftHost) NewestSnapshot() uint64 { return h.compactor.Index() }

// For packages clones and generation.

func (h raftHost) dropProcess(process string) {
	h.cfg.Peers.Drop(func(peer transport.Identity) bool { return peer.Process == process })
}

func (h raftHost) ConfirmQuorum(ctx context.Context) error {
	if h.Leading() {
		return h.ConfirmRead()
	}
	_, err := h.requestReadIndex(ctx, nil)
	return err
}

// For package rollback.

func (h raftHost) WaitFor(index uint64) (<-chan struct{}, func()) { return h.applier.waitFor(index) }

func (h raftHost) ConfirmOwnLeadership() (term, last uint64, leads bool, err error) {
	l := h.serving.Load()
	if l == nil {
		return 0, 0, false, nil
	}
	return l.term, h.raft.LastIndex(), true, h.readIndex.Confirm(l.id())
}

func (h raftHost) Abort(err error) {
	h.filter.Break()
	h.fatal(err)
}

// For package poison.

func (h raftHost) Resume()                                    { h.applier.resume() }
func (h raftHost) OldCopy() bool                              { return h.rollback.Load().Guard().Behind() != "" }
func (h raftHost) Members(ctx context.Context) []MemberStatus { return h.ClusterStatus(ctx).Members }
func (h raftHost) HandOver(id string)                         { h.transfers.HandOver(id) }

func (h raftHost) RemoveServer(id string) error {
	return h.wait(h.raft.RemoveServer(h.serverID(raft.ServerID(id)), 0, h.opTimeout()))
}

func (h raftHost) LogVerdict(v poison.Verdict) error {
	return h.applyEntry(fsm.EntryVoid, v, h.machine.Now())
}

// For package watchdog.

func (h raftHost) Stalled() (string, time.Duration, bool) { return h.cfg.Storage.Stalled() }
func (h raftHost) LogEnd() (uint64, error)                { return h.logs.LastIndex() }
func (h raftHost) RaftEnd() uint64                        { return h.raft.LastIndex() }

// For package transfer.

func (h raftHost) Term() api.Term                  { return h.serving.Load().id() }
func (h raftHost) PauseWrites(on bool)             { h.proposer.setPaused(on) }
func (h raftHost) DrainWrites(ctx context.Context) { h.drainInflight(ctx) }
func (h raftHost) SuspendLease(on bool)            { h.readIndex.SuspendLease(on) }
func (h raftHost) KeepAwake(on bool)               { h.replication.KeepAwake(on) }
func (h raftHost) NotifyCommit(id string)          { h.notifyCommit(id) }

func (h raftHost) Handicap(id string) int {
	return h.peerDisks.Handicap(id)*zones.Ranks + h.LeaderRank(id)
}

func (h raftHost) IsCandidate(id string) bool {
	return slices.ContainsFunc(h.peerDisks.Statuses(h.view.Servers()), func(st *NodeStatus) bool {
		return st.ID == id && st.State == nodestate.Candidate && st.Term == h.raft.CurrentTerm()
	})
}

func (h raftHost) IsLeaving(id string) bool {
	return slices.ContainsFunc(h.peerDisks.Statuses(h.view.Servers()), func(st *NodeStatus) bool {
		return st.ID == id && st.Stopping == StopLeaving
	})
}

func (h raftHost) IsOutvoted(id string) bool {
	return slices.ContainsFunc(h.peerDisks.Statuses(h.view.Servers()), func(st *NodeStatus) bool {
		return st.ID == id && st.Outvoted != ""
	})
}

func (h raftHost) PollMembers(limit time.Duration) (wait func()) {
	return h.peerDisks.PollWithin(h.view.Servers(), limit)
}

func (h raftHost) Shortcomings() map[string]int {
	own := &NodeStatus{ID: h.cfg.NodeID, Witness: h.cfg.Witness} // The whole status could wait for a stalled disk.
	if h.cfg.SharedSettings != nil {
		own.Settings = h.cfg.SharedSettings()
	}
	return health.Shortcomings(own, h.peerDisks.Statuses(h.view.Servers()))
}

func (h raftHost) transferTo(s raft.Server) error {
	return h.wait(h.raft.LeadershipTransferToServer(h.serverID(s.ID), s.Address))
}

// For package membership.

func (h raftHost) changes() membership.Changes { return h.raft }
func (h raftHost) Log(kind fsm.EntryKind, body []byte) error {
	return h.applyRaw(kind, body, h.LogTime())
}
func (h raftHost) CheckCapacity(m fsm.Member) error {
	return h.capacity.CheckMember(m, h.machine.Memory())
}
func (h raftHost) IsAhead(to transport.Target) bool        { return h.rollback.Load().IsAhead(to) }
func (h raftHost) IsOriginal(peer transport.Identity) bool { return h.clones.IsOriginal(peer) }

func (h raftHost) CheckMember(m, old fsm.Member) error {
	if err := h.levels.CheckMember(m); err != nil {
		return err
	}
	return admission.CheckNames(m, old, h.cfg.NodeID)
}

func (h raftHost) Maintain(servers []raft.Server) error {
	if err := h.levels.Raise(servers); err != nil {
		return err
	}
	return h.capacity.SyncBudget()
}

// TuneReplication updates the network delay and sets the pipeline depth to match. Nearby followers get a shallow
// pipeline, so that one that falls behind syncs several entries at once.
func (h raftHost) TuneReplication(servers []raft.Server) {
	depth := raft.DefaultMaxRPCsInFlight
	if h.probes.MeasureNetwork(servers) > 0 {
		depth = 2 * h.cfg.BatchInflight // each entry may be followed by a commit notification
	}
	h.cfg.Transport.SetPipelineDepth(depth)
	var voters []string
	for s := range api.Others(servers, h.cfg.NodeID) {
		if s.Suffrage == raft.Voter {
			voters = append(voters, string(s.ID))
		}
	}
	slices.SortFunc(voters, func(a, b string) int { return cmp.Or(h.LeaderRank(a)-h.LeaderRank(b), cmp.Compare(a, b)) })
	h.replication.SetVoters(voters, api.CountVoters(servers)/2)
}

// For package health.

func (h raftHost) Sharded() bool                       { return h.machine.Slots() != nil }
func (h raftHost) MemoryBottleneck() string            { return h.capacity.Bottleneck() }
func (h raftHost) TimeAhead(t time.Time) time.Duration { return h.clock.Ahead(t) }

func (h raftHost) ClockSpread() time.Duration {
	if agreed, ok := h.clock.Majority(); ok {
		return agreed.Spread()
	}
	return 0
}

func (h raftHost) LocalStatus(detail bool) NodeStatus {
	st := h.Status()
	st.Site, st.Feeds = h.siteReport(), h.machine.FeedStatus(st.ClockMillis)
	if h.cfg.SharedSettings != nil {
		st.Settings = h.cfg.SharedSettings()
	}
	st.Failover = string(h.Transfers().Phase())
	st.Bootstraps = h.cfg.Bootstraps
	if h.cfg.Findings != nil {
		st.Findings = h.cfg.Findings()
	}
	if h.cfg.Endpoints != nil {
		st.Endpoints = h.cfg.Endpoints(st.RespAddr)
	}
	if detail && h.cfg.Dashboard != nil {
		var err error
		if st.Dashboard, err = h.cfg.Dashboard(); err != nil {
			h.log.Warn("failed to collect dashboard data", "err", err)
		}
	}
	return st
}
