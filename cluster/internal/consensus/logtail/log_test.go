package logtail

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// slowStore is a log store whose writes block until the test supplies their result.
type slowStore struct {
	*raft.InmemStore
	results chan error
}

func (s *slowStore) StoreLogs(logs []*raft.Log) error {
	if err := <-s.results; err != nil {
		return err
	}
	return s.InmemStore.StoreLogs(logs)
}

func entry(index uint64, kind raft.LogType) []*raft.Log {
	return []*raft.Log{{Index: index, Term: 1, Type: kind, Data: []byte{byte(index)}}}
}

// lagging is a leader's log with entries 1 and 2 pending and entry 1 being written.
type lagging struct {
	*Log
	t        *testing.T
	below    *slowStore
	leading  bool
	failures chan error
}

// withLagging runs f in a synctest bubble, and waits for the log's goroutine afterwards.
func withLagging(t *testing.T, f func(t *testing.T, p *lagging)) {
	synctest.Test(t, func(t *testing.T) {
		p := &lagging{t: t, below: &slowStore{raft.NewInmemStore(), make(chan error)}, leading: true, failures: make(chan error, 2)}
		p.Log = New(p.below, Hooks{
			IsLeader: func() bool { return p.leading }, OnAsyncError: func(err error) { p.failures <- err },
			OnAppend: func() {}, OnError: func() {},
		})
		ended := make(chan struct{})
		go func() { p.Run(); close(ended) }()
		for i := uint64(1); i <= 2; i++ {
			p.add(i)
			synctest.Wait()
		}
		f(t, p)
		p.Fail(errors.New("the test is over"))
		close(p.below.results) // release a write in progress
		<-ended
	})
}

func (p *lagging) add(index uint64) {
	p.t.Helper()
	testenv.Must(p.t, p.StoreLogs(entry(index, raft.LogCommand)))
}

// begin runs f in the background, checks that it blocks, and returns a channel for its result.
func (p *lagging) begin(what string, f func() error) <-chan error {
	p.t.Helper()
	done := make(chan error, 1)
	go func() { done <- f() }()
	synctest.Wait()
	if len(done) > 0 {
		p.t.Errorf("%s did not wait: %v", what, <-done)
	}
	return done
}

// write completes one write and waits for its effects.
func (p *lagging) write() {
	p.below.results <- nil
	synctest.Wait()
}

func (p *lagging) stored() uint64 {
	last, _ := p.below.LastIndex()
	return last
}

func TestPendingEntriesAreReadable(t *testing.T) {
	withLagging(t, func(t *testing.T, p *lagging) {
		check := func(when string, stored, limit uint64) {
			t.Helper()
			first, err1 := p.FirstIndex()
			last, err2 := p.LastIndex()
			var l raft.Log
			if err := errors.Join(err1, err2, p.GetLog(2, &l)); err != nil || first != 1 || last != 2 || l.Index != 2 {
				t.Errorf("%s: %d to %d, entry %d: %v", when, first, last, l.Index, err)
			}
			if p.stored() != stored || p.Durable(9) != limit {
				t.Errorf("%s: the store ends at %d, the limit is %d", when, p.stored(), p.Durable(9))
			}
		}
		check("at first", 0, 0)
		one, two := p.begin("WaitDurable(1)", func() error { return p.WaitDurable(1) }), p.begin("WaitDurable(2)", func() error { return p.WaitDurable(2) })
		p.write()
		check("after one", 1, 1)
		if err := <-one; err != nil || len(two) > 0 {
			t.Errorf("entry 1 is written: %v, %d", err, len(two))
		}
		p.write()
		check("after both", 2, 9)
		if err := errors.Join(<-two, p.Flush()); err != nil {
			t.Error(err)
		}
	})
}

// Anything but a leader's command is durable, with all earlier entries, when StoreLogs returns.
func TestOtherEntriesAreSynchronous(t *testing.T) {
	for name, tt := range map[string]struct {
		follower bool
		kind     raft.LogType
	}{
		"a leader's configuration": {false, raft.LogConfiguration},
		"a term's first entry":     {false, raft.LogNoop},
		"a follower's entry":       {true, raft.LogCommand},
	} {
		t.Run(name, func(t *testing.T) {
			withLagging(t, func(t *testing.T, p *lagging) {
				p.leading = !tt.follower
				done := p.begin(name, func() error { return p.StoreLog(entry(3, tt.kind)[0]) })
				for stored := uint64(1); stored <= 3; stored++ {
					if len(done) > 0 {
						t.Fatal("it did not wait for all before it, and for itself")
					}
					p.write()
					if p.stored() != stored {
						t.Fatalf("the store ends at %d, not at %d", p.stored(), stored)
					}
				}
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestPendingEntriesShareOneWrite(t *testing.T) {
	withLagging(t, func(t *testing.T, p *lagging) {
		p.add(3)
		p.add(4)
		p.write()
		p.write()
		if p.stored() != 4 {
			t.Errorf("after two writes the store ends at %d", p.stored())
		}
	})
}

func TestDeleteRangeWaitsOnlyForItsEntries(t *testing.T) {
	withLagging(t, func(t *testing.T, p *lagging) {
		p.write()
		if err := p.DeleteRange(1, 1); err != nil {
			t.Error(err)
		}
		done := p.begin("a truncation", func() error { return p.DeleteRange(2, 2) })
		p.write()
		if err := <-done; err != nil {
			t.Error(err)
		}
		if last, _ := p.LastIndex(); last != 0 {
			t.Errorf("the log ends at %d", last)
		}
	})
}

func TestFlushIgnoresLaterEntries(t *testing.T) {
	withLagging(t, func(t *testing.T, p *lagging) {
		done := p.begin("Flush", p.Flush)
		p.add(3)
		p.write()
		if len(done) > 0 {
			t.Error("entry 2 was pending, too")
		}
		p.add(4)
		p.write() // 2 and 3
		if err := <-done; err != nil || p.stored() != 3 {
			t.Errorf("%v, the store ends at %d", err, p.stored())
		}
	})
}

// After a failure nothing is accepted, and no pending entry becomes durable.
func TestFailureIsFinal(t *testing.T) {
	broken := errors.New("input/output error")
	for name, fail := range map[string]func(p *lagging){
		"of the write": func(p *lagging) {
			p.below.results <- broken
			if err := <-p.failures; !errors.Is(err, broken) {
				p.t.Errorf("told of %v", err)
			}
		},
		"from outside": func(p *lagging) {
			p.Fail(broken)
			p.write() // the write succeeds too late
			if p.stored() != 1 {
				p.t.Fatal("nothing was written")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			withLagging(t, func(t *testing.T, p *lagging) {
				waiting := p.begin("WaitDurable", func() error { return p.WaitDurable(1) })
				fail(p)
				for what, f := range map[string]func() error{
					"a wait before":   func() error { return <-waiting },
					"a wait after":    func() error { return p.WaitDurable(1) },
					"a message":       p.Flush,
					"a client entry":  func() error { return p.StoreLogs(entry(3, raft.LogCommand)) },
					"another entry":   func() error { return p.StoreLogs(entry(3, raft.LogNoop)) },
					"a truncation":    func() error { return p.DeleteRange(2, 2) },
					"a wait for none": func() error { return p.WaitDurable(0) },
				} {
					if err := f(); !errors.Is(err, broken) {
						t.Errorf("%s: %v", what, err)
					}
				}
				if got := p.Durable(9); got != 0 {
					t.Errorf("the limit is %d", got)
				}
			})
		})
	}
}

func TestPendingIsBounded(t *testing.T) {
	for name, tt := range map[string]struct{ entryBytes, entries int }{
		"entries": {1, pendingEntriesMax}, "bytes": {pendingBytesMax / 4, 4 + 2},
	} {
		t.Run(name, func(t *testing.T) {
			withLagging(t, func(t *testing.T, p *lagging) {
				next := uint64(3)
				store := func() error {
					l := &raft.Log{Index: next, Term: 1, Data: make([]byte, tt.entryBytes)}
					next++
					return p.StoreLog(l)
				}
				for range tt.entries - 2 {
					testenv.Must(t, store())
				}
				done := p.begin("one more", store)
				p.write() // entry 1
				if tt.entryBytes > 1 {
					if len(done) > 0 {
						t.Error("the room of a small entry let a large one in")
					}
					p.write() // the others
				}
				if err := <-done; err != nil {
					t.Error(err)
				}
			})
		})
	}
}

func TestStopWritesPendingEntries(t *testing.T) {
	withLagging(t, func(t *testing.T, p *lagging) {
		p.Stop()
		p.write()
		p.write()
		if p.stored() != 2 {
			t.Errorf("the store ends at %d", p.stored())
		}
		select {
		case p.below.results <- nil:
			t.Error("there is another write")
		default:
		}
	})
}
