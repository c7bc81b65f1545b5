package outbound

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logtail"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/cluster/internal/writes/poison"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var errRefused = errors.New("refused")

// network notes each message, and fails as many of them as it has errors.
type network struct {
	Base
	sent   []any
	errors []error
}

func (n *network) send(message any) (err error) {
	n.sent = append(n.sent, message)
	if len(n.errors) > 0 {
		err, n.errors = n.errors[0], n.errors[1:]
	}
	return err
}

func (n *network) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse,
) error {
	return n.send(*req)
}

func (n *network) RequestVote(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.RequestVoteRequest, _ *raft.RequestVoteResponse,
) error {
	return n.send(req)
}

func (n *network) RequestPreVote(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.RequestPreVoteRequest, _ *raft.RequestPreVoteResponse,
) error {
	return n.send(req)
}

func (n *network) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	if len(n.errors) > 0 {
		return nil, n.errors[0]
	}
	return networkPipeline{network: n}, nil
}

type networkPipeline struct {
	unmeasured
	network *network
}

func (p networkPipeline) Close() error { return nil }

func (p networkPipeline) AppendEntries(
	req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	return nil, p.network.send(*req)
}

// leader is the host of a Transport. Its entry 7 is void, and the verdict on entry 8 is pending.
type leader struct {
	Host
	trans    *Transport
	net      network
	stopping chan struct{}
	deposed  bool
	campaign error
	roomAt   time.Time // from when the follower has room for a snapshot
	snapshot uint64
}

func (*leader) PrepareTransfer(req *raft.TimeoutNowRequest) *raft.TimeoutNowRequest { return req }

func (l *leader) Leads(uint64) bool                   { return !l.deposed }
func (l *leader) IdleSleep() time.Duration            { return time.Second }
func (l *leader) LacksRoom(raft.ServerID, int64) bool { return time.Now().Before(l.roomAt) }
func (l *leader) ShrinkSnapshot(raft.ServerID)        {}
func (l *leader) NewestSnapshot() uint64              { return l.snapshot }

func (l *leader) SendSnapshot(_ raft.ServerID, send func() error) error { return send() }

func (l *leader) CheckPreVote(raft.ServerID, *raft.RequestPreVoteRequest) error { return l.campaign }

func (l *leader) PrepareVote(raft.ServerID, *raft.RequestVoteRequest) (*raft.RequestVoteRequest, error) {
	return &raft.RequestVoteRequest{}, l.campaign
}

func withLeader(t *testing.T, test func(t *testing.T, l *leader)) {
	synctest.Test(t, func(t *testing.T) {
		store := raft.NewInmemStore()
		testenv.Must(t, store.StoreLogs(carrying(7).Entries))
		testenv.Must(t, store.Set([]byte(poison.RecordKey), []byte(`{"void":[7],"promised":8}`)))
		guard, err := poison.Open(poison.Config{Stable: store, Log: store})
		testenv.Must(t, err)
		l := &leader{stopping: make(chan struct{})}
		l.trans = New(&l.net, Config{
			Stopping: l.stopping, Log: logtail.New(store, logtail.Hooks{}), Guard: guard, Life: parttest.Life(t),
		}, l)
		test(t, l)
	})
}

// carrying returns a message with one entry.
func carrying(index uint64) *raft.AppendEntriesRequest {
	data := fsm.AppendEntryHeader(nil, fsm.EntryHeader{Kind: fsm.EntryCalls})
	return &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: index - 1, Entries: []*raft.Log{{Index: index, Data: data}}}
}

// openPipeline returns a function that sends through a new pipeline.
func (l *leader) openPipeline(t *testing.T) func(*raft.AppendEntriesRequest) error {
	pipe, err := l.trans.AppendEntriesPipeline("f", "a")
	testenv.Must(t, err)
	return func(req *raft.AppendEntriesRequest) error {
		_, err := pipe.AppendEntries(req, nil)
		return err
	}
}

func (l *leader) append(req *raft.AppendEntriesRequest) error {
	return l.trans.AppendEntries("f", "a", req, new(raft.AppendEntriesResponse))
}

func (l *leader) lastAppend() raft.AppendEntriesRequest {
	return l.net.sent[len(l.net.sent)-1].(raft.AppendEntriesRequest)
}

func TestEntriesThatMustNotLeave(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		for _, send := range []func(*raft.AppendEntriesRequest) error{l.append, l.openPipeline(t)} {
			l.net.sent = nil
			stub := carrying(3)
			stub.Entries[0].Data = nil
			if send(stub) == nil || send(carrying(8)) == nil || len(l.net.sent) > 0 {
				t.Error("an entry is sent without its data, or although it may become void")
			}
			testenv.Must(t, send(carrying(7)))
			if h, _, _ := fsm.DecodeEntry(l.lastAppend().Entries[0].Data); h.Kind != fsm.EntryVoid {
				t.Error("a follower gets an entry that the others have skipped")
			}
		}
	})
}

func TestVotesAreAskedForOnlyAsTheNodeAllows(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		for _, refusal := range []error{errRefused, nil} {
			l.campaign = refusal
			preVote := l.trans.RequestPreVote("f", "a", &raft.RequestPreVoteRequest{}, nil)
			vote := l.trans.RequestVote("f", "a", &raft.RequestVoteRequest{LeadershipTransfer: true}, nil)
			if preVote != refusal || vote != refusal {
				t.Errorf("the node says %v to a campaign, but its requests end with %v and %v", refusal, preVote, vote)
			}
		}
		if len(l.net.sent) != 2 || l.net.sent[1].(*raft.RequestVoteRequest).LeadershipTransfer {
			t.Errorf("the requests are not those that the node has allowed: %+v", l.net.sent)
		}
	})
}

// Raft takes a success for the acknowledgement of the entries that the request has afterwards.
func TestDeclinedEntriesAreNotAcknowledged(t *testing.T) {
	full := command.ErrDiskFull
	for name, c := range map[string]struct {
		prepare   func(*leader)
		err, want error
	}{
		"a full disk":      {func(*leader) {}, full, nil},
		"another failure":  {func(*leader) {}, errRefused, errRefused},
		"a deposed leader": {func(l *leader) { l.deposed = true }, full, full},
		"a shutdown":       {func(l *leader) { close(l.stopping) }, full, full},
		"a transfer":       {func(l *leader) { l.trans.KeepAwake(true) }, full, full},
		"a later transfer": {func(l *leader) { time.AfterFunc(roomPoll/2, func() { l.trans.KeepAwake(true) }) }, full, full},
	} {
		withLeader(t, func(t *testing.T, l *leader) {
			c.prepare(l)
			l.net.errors = []error{c.err}
			req := carrying(5)
			req.LeaderCommitIndex = 6
			if err := l.append(req); err != c.want {
				t.Fatalf("%s: Raft is told %v, want %v", name, err, c.want)
			}
			if c.want == nil && (len(req.Entries) > 0 || l.lastAppend().LeaderCommitIndex != 4) {
				t.Errorf("declined entries count as stored or committed: %+v", req)
			}
		})
	}
}

func TestDeclinedSnapshotWaitsForRoom(t *testing.T) {
	for name, c := range map[string]struct {
		first   error
		prepare func(*leader)
		waits   time.Duration
		want    error
	}{
		"the last one was taken": {nil, func(*leader) {}, 0, nil},
		"room comes":             {errRefused, func(l *leader) { l.roomAt = time.Now().Add(time.Second) }, time.Second, nil},
		"no room comes":          {errRefused, func(*leader) {}, snapshotHoldMax, nil},
		"a deposed leader":       {errRefused, func(l *leader) { l.deposed = true }, roomPoll, errSnapshotHeld},
		"a newer snapshot":       {errRefused, func(l *leader) { l.snapshot++ }, roomPoll, errSnapshotHeld},
	} {
		withLeader(t, func(t *testing.T, l *leader) {
			began, req := time.Now(), &raft.InstallSnapshotRequest{}
			l.roomAt = began.Add(time.Hour)
			for _, id := range []raft.ServerID{"f", "g"} {
				if err := l.trans.offerSnapshot(id, req, func() error { return c.first }); err != c.first {
					t.Errorf("%s: the first offer ends with %v", name, err)
				}
			}
			c.prepare(l)
			err := l.trans.offerSnapshot("f", req, func() error { return nil })
			if waited := time.Since(began); err != c.want || waited != c.waits {
				t.Errorf("%s: %v after %v of virtual time", name, err, waited)
			}
		})
	}
}

func TestCommitIndexOfAPipelineNeverFalls(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		replaced, err := l.trans.AppendEntriesPipeline("f", "a")
		testenv.Must(t, err)
		send := l.openPipeline(t)
		_, err = l.trans.AppendEntriesPipeline("g", "b")
		testenv.Must(t, errors.Join(err, replaced.Close(), send(carrying(5))))
		l.trans.NotifyCommit("f", 1, 5)
		synctest.Wait()
		testenv.Must(t, send(carrying(6)))
		if commit := l.lastAppend().LeaderCommitIndex; commit != 5 {
			t.Errorf("the commit index is %d after a notification of 5", commit)
		}
		l.net.errors = []error{errRefused}
		if _, err := l.trans.AppendEntriesPipeline("f", "a"); err != errRefused {
			t.Errorf("a pipeline that cannot be opened: %v", err)
		}
	})
}

// While Raft's goroutine sleeps here it replicates nothing, so it may do so only if the follower lacks nothing.
func TestWhenAPipelineSleeps(t *testing.T) {
	empty := func(prev, commit uint64) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: prev, LeaderCommitIndex: commit}
	}
	withEntry := carrying(9)
	withEntry.LeaderCommitIndex = 8
	for name, c := range map[string]struct {
		req    *raft.AppendEntriesRequest
		errors []error
		sleeps time.Duration
	}{
		"the follower has everything": {empty(7, 7), nil, keepalivesMax * time.Second},
		"a keepalive fails":           {empty(7, 7), []error{nil, errRefused}, time.Second},
		"the message fails":           {empty(7, 7), []error{errRefused}, 0},
		"a commit is outstanding":     {empty(7, 6), nil, 0},
		"the log has grown":           {empty(6, 6), nil, 0},
		"the message has entries":     {withEntry, nil, 0},
	} {
		withLeader(t, func(t *testing.T, l *leader) {
			send, began := l.openPipeline(t), time.Now()
			l.net.errors = c.errors
			err := send(c.req)
			if slept := time.Since(began); slept != c.sleeps || (err != nil) != (len(c.errors) == 1) {
				t.Errorf("%s: %v after %v of virtual time", name, err, slept)
			}
		})
	}
}

func TestHeartbeatNeedsNoPipeline(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		l.net.errors = []error{errRefused}
		if err := l.append(&raft.AppendEntriesRequest{Term: 1}); err != errRefused {
			t.Errorf("a failed heartbeat ends with %v", err)
		}
	})
}

// timedPipeline is a pipeline whose follower can be a spare.
type timedPipeline struct{ networkPipeline }

func (timedPipeline) Latency() time.Duration { return time.Millisecond }

func TestOnlyASpareThatLacksNothingRests(t *testing.T) {
	sized := func(bytes int) *raft.AppendEntriesRequest {
		req := carrying(7)
		req.Entries[0].Data = make([]byte, bytes)
		return req
	}
	usual := func(*leader) {}
	for name, c := range map[string]struct {
		prepare func(*leader)
		req     *raft.AppendEntriesRequest
		rests   bool
	}{
		"the last entry":        {usual, sized(restBytesMax), true},
		"a large one":           {usual, sized(restBytesMax + 1), false},
		"an earlier one":        {usual, carrying(6), false},
		"no entry":              {usual, &raft.AppendEntriesRequest{PrevLogEntry: 7}, false},
		"a failure":             {func(l *leader) { l.net.errors = []error{errRefused} }, sized(1), false},
		"a transfer":            {func(l *leader) { l.trans.pipelines.awake.Store(true) }, sized(1), false},
		"a commit":              {func(l *leader) { l.trans.NotifyCommit("", 1, 1) }, sized(1), true},
		"a client of the spare": {func(l *leader) { l.trans.NotifyCommit("spare", 1, 1) }, sized(1), false},
		"the loss of the voter": {func(l *leader) { l.trans.pipelines.get("voter").Close() }, sized(1), false},
	} {
		withLeader(t, func(t *testing.T, l *leader) {
			ps, inner, began := l.trans.pipelines, timedPipeline{networkPipeline{network: &l.net}}, time.Now()
			ps.guard = nil
			l.trans.SetVoters([]string{"voter"}, 1)
			ps.open("voter", inner, l.trans.cfg.Log)
			spare := ps.open("spare", inner, l.trans.cfg.Log)
			c.prepare(l)
			_, err := spare.AppendEntries(c.req, nil)
			if rests := time.Since(began) > 0; rests != c.rests {
				t.Errorf("after %s the sender rests: %t, %v", name, rests, err)
			}
		})
	}
}

func TestOnlyARowOfEmptyMessagesIsPaced(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		send, began := l.openPipeline(t), time.Now()
		testenv.Must(t, send(carrying(7)))
		for range emptyUnpacedMax + 1 {
			testenv.Must(t, send(&raft.AppendEntriesRequest{PrevLogEntry: 7}))
		}
		if paused := time.Since(began); paused != emptyPause {
			t.Errorf("paused for %v of virtual time, want once", paused)
		}
	})
}
