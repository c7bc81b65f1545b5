package outbound

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/logtail"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// gatedStore is a log store whose writes wait for the test.
type gatedStore struct {
	*raft.InmemStore
	gate chan struct{}
}

func (s gatedStore) StoreLogs(logs []*raft.Log) error {
	<-s.gate
	return s.InmemStore.StoreLogs(logs)
}

// pendingLog returns a leader's log with entries 1 and 2 pending, and a function that makes the next one durable. It
// must be called in a synctest bubble.
func pendingLog(t *testing.T) (logs *logtail.Log, writeNext func()) {
	store := gatedStore{raft.NewInmemStore(), make(chan struct{}, 1)}
	logs = logtail.New(store, logtail.Hooks{IsLeader: func() bool { return true }, OnAppend: func() {}})
	go logs.Run()
	t.Cleanup(func() { logs.Stop(); close(store.gate) })
	for i := range uint64(2) {
		testenv.Must(t, logs.StoreLog(&raft.Log{Index: i + 1}))
		synctest.Wait()
	}
	return logs, func() { store.gate <- struct{}{}; synctest.Wait() }
}

func TestSentCommitIndexIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, writeNext := pendingLog(t)
		inner := &recordingPipeline{}
		trans := &Transport{Base: recordingTransport{pipe: inner}, cfg: Config{Log: logs},
			pipelines: &pipelines{idleSleep: func() time.Duration { return 0 },
				leads: func(uint64) bool { return false }}}
		pipe, err := trans.AppendEntriesPipeline("n", "a")
		testenv.Must(t, err)
		for want := range uint64(3) {
			inner.sent = nil
			err1 := trans.AppendEntries("n", "a", &raft.AppendEntriesRequest{LeaderCommitIndex: 2}, nil)
			_, err2 := pipe.AppendEntries(&raft.AppendEntriesRequest{LeaderCommitIndex: 2}, nil)
			testenv.Must(t, errors.Join(err1, err2))
			if a, b := inner.sent[0].LeaderCommitIndex, inner.sent[1].LeaderCommitIndex; a != want || b != want {
				t.Errorf("sent commit indexes %d and %d, want %d", a, b, want)
			}
			writeNext()
		}
	})
}

// recordingTransport sends all messages to one pipeline.
type recordingTransport struct {
	Base
	pipe raft.AppendPipeline
}

func (r recordingTransport) AppendEntries(
	_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	_, err := r.pipe.AppendEntries(req, resp)
	return err
}

func (r recordingTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return r.pipe, nil
}

// A commit index is sent once, capped at the follower's entries, and only within the pipeline's term.
func TestCommitNotification(t *testing.T) {
	inner := &recordingPipeline{}
	ps := &pipelines{idleSleep: func() time.Duration { return 0 }, spawn: func(f func()) { f() }}
	p := ps.open("f", inner, logtail.New(raft.NewInmemStore(), logtail.Hooks{}))
	if _, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 4, PrevLogTerm: 2,
		LeaderCommitIndex: 4, Entries: []*raft.Log{
			{Index: 5, Term: 2, Data: []byte("a")}, {Index: 6, Term: 3, Data: []byte("b")},
		}}, nil); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		name string
		id   string
		news commitPoint
		want uint64 // 0 if nothing is sent
	}{
		{"what it knows", "", commitPoint{3, 4}, 0},
		{"the first entry", "", commitPoint{3, 5}, 5},
		{"again", "f", commitPoint{3, 5}, 0},
		{"to another", "g", commitPoint{3, 6}, 0},
		{"of another term", "", commitPoint{4, 6}, 0},
		{"more than it has", "f", commitPoint{3, 9}, 6},
	} {
		inner.sent = nil
		ps.notifyCommit(step.id, step.news)
		switch {
		case len(inner.sent) == 0 && step.want == 0:
		case len(inner.sent) != 1 || step.want == 0:
			t.Errorf("%s: %d messages", step.name, len(inner.sent))
		default:
			if m := inner.sent[0]; m.LeaderCommitIndex != step.want || m.Term != 3 || m.PrevLogEntry != 6 ||
				m.PrevLogTerm != 3 || len(m.Entries) > 0 {
				t.Errorf("%s: %+v", step.name, m)
			}
		}
	}
	if err := p.Close(); err != nil {
		t.Error(err)
	}
	ps.notifyCommit("", commitPoint{3, 9})
	if len(ps.byID) > 0 {
		t.Error("it is kept after its end")
	}
}

// unmeasured is a pipeline whose follower has not answered yet.
type unmeasured struct{ raft.AppendPipeline }

func (unmeasured) LastResponse() time.Time { return time.Time{} }
func (unmeasured) Latency() time.Duration  { return 0 }

type recordingPipeline struct {
	unmeasured
	sent []*raft.AppendEntriesRequest
}

func (k *recordingPipeline) AppendEntries(
	req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	k.sent = append(k.sent, req)
	return nil, nil
}

func (k *recordingPipeline) Close() error { return nil }

func TestTransferWakesIdlePipelines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ps := &pipelines{idleSleep: func() time.Duration { return time.Hour }}
		p := ps.open("f", &recordingPipeline{}, logtail.New(raft.NewInmemStore(), logtail.Hooks{}))
		began := time.Now()
		time.AfterFunc(time.Second, func() { ps.keepAwake(true) })
		for range 2 {
			if _, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, nil); err != nil {
				t.Fatal(err)
			}
		}
		if slept := time.Since(began); slept != time.Second {
			t.Errorf("slept for %v of virtual time, want until the transfer", slept)
		}
	})
}

// Raft repeats an empty message until the target of a transfer has acknowledged the last entry. It may go on with that
// after a closing node has stopped waiting for the transfer.
func TestTransferDoesNotSpin(t *testing.T) {
	for name, c := range map[string]struct {
		awake  bool
		commit uint64
	}{"committed": {true, 5}, "not committed": {true, 4}, "abandoned": {false, 4}} {
		synctest.Test(t, func(t *testing.T) {
			const roundTrip, messagesMax = 80 * time.Millisecond, 100
			ps := &pipelines{idleSleep: func() time.Duration { return time.Hour }}
			inner := &recordingPipeline{}
			p := ps.open("f", inner, logtail.New(raft.NewInmemStore(), logtail.Hooks{}))
			ps.keepAwake(c.awake)
			for began := time.Now(); time.Since(began) < roundTrip; {
				_, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 5, LeaderCommitIndex: c.commit}, nil)
				testenv.Must(t, err)
				if len(inner.sent) > messagesMax {
					t.Fatalf("%s: %d messages in %v", name, len(inner.sent), time.Since(began))
				}
			}
		})
	}
}

func TestVouchFollowsItsEntryInAnEmptyMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, writeNext := pendingLog(t)
		writeNext()
		inner := &recordingPipeline{}
		trans := &Transport{Base: recordingTransport{pipe: inner}, cfg: Config{Log: logs},
			pipelines: &pipelines{spawn: func(f func()) { f() }}}
		pipe, err := trans.AppendEntriesPipeline("n", "a")
		testenv.Must(t, err)
		trans.Vouch("n", 3, 1) // The disk is faster than the sender.
		trans.Vouch("other", 3, 2)
		entries := []*raft.Log{{Term: 3, Index: 1, Data: []byte("x")}}
		_, err = pipe.AppendEntries(&raft.AppendEntriesRequest{Term: 3, Entries: entries}, nil)
		testenv.Must(t, err)
		if len(inner.sent) != 2 || inner.sent[0].LeaderCommitIndex != 0 {
			t.Fatalf("the vouch is not alone behind its entry: %+v", inner.sent)
		}
		if v := inner.sent[1]; len(v.Entries) > 0 || v.PrevLogEntry != 1 || v.PrevLogTerm != 3 || v.LeaderCommitIndex != 1 {
			t.Errorf("the vouch is %+v", v)
		}
	})
}
