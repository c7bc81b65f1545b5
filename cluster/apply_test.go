package cluster

import (
	"testing"
	"testing/synctest"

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

// The durable prefix of a batch is applied without waiting for the rest, since followers may already have applied it.
func TestDurablePrefixIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, writeNext := pendingLog(t)
		a, counts := newApplier(&Node{logs: logs}, nil), make(chan int, 1)
		await := func() {
			n, _ := a.awaitDurable([]*raft.Log{{Index: 1}, {Index: 2}})
			counts <- n
		}
		go await()
		synctest.Wait()
		if len(counts) > 0 {
			t.Fatal("the applier did not wait for the first entry")
		}
		writeNext()
		if <-counts != 1 {
			t.Error("the applier does not take exactly the entry that is durable")
		}
		writeNext()
		await()
		if <-counts != 2 {
			t.Error("want both entries after the second write")
		}
	})
}

func TestMessagesWaitForPendingEntries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logs, writeNext := pendingLog(t)
		flushed := make(chan error, 1)
		go func() { flushed <- raftHost{&Node{logs: logs}}.Flush() }()
		writeNext()
		if len(flushed) > 0 {
			t.Error("Raft may acknowledge an entry that is still being written")
		}
		writeNext()
		testenv.Must(t, <-flushed)
	})
}
