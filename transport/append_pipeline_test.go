package transport

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const pipeTimeout = 3 * time.Second

// pipelineTest is a pipeline in a synctest bubble, with the test acting as the follower.
type pipelineTest struct {
	*testing.T
	p    *appendPipeline
	peer net.Conn
	in   *appendReader
	sent uint64 // counts requests, so that none is redundant
}

func runPipelineTest(t *testing.T, inFlightMax int, play func(s *pipelineTest)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		tr := offlineTransport(t, &failingListener{})
		here, there := net.Pipe()
		var depth atomic.Int64
		depth.Store(int64(inFlightMax))
		p, err := startAppendPipeline(&stream{Conn: here, raw: here, t: tr, purpose: purposeAppend}, pipeTimeout, &depth)
		testenv.Must(t, err)
		play(&pipelineTest{T: t, p: p, peer: there, in: newAppendReader(there)})
		if err := p.Close(); err != nil {
			t.Error(err)
		}
		_, _ = there.Close(), tr.Close()
	})
}

// send starts AppendEntries. The channel receives its error when it returns.
func (s *pipelineTest) send(term uint64) (raft.AppendFuture, <-chan error) {
	returned := make(chan error, 1)
	f := make(chan raft.AppendFuture, 1)
	s.sent++
	req := &raft.AppendEntriesRequest{Term: term, LeaderCommitIndex: s.sent, Entries: []*raft.Log{{Index: s.sent}}}
	go func() {
		sent, err := s.p.AppendEntries(req, &raft.AppendEntriesResponse{})
		f <- sent
		returned <- err
	}()
	synctest.Wait()
	select {
	case sent := <-f:
		return sent, returned
	default:
		return nil, returned
	}
}

func (s *pipelineTest) wantRequest(term uint64) {
	s.Helper()
	if a, err := s.in.request(); err != nil || a.Term != term {
		s.Fatal(a, err)
	}
}

func (s *pipelineTest) respond(b []byte) {
	s.Helper()
	if _, err := s.peer.Write(b); err != nil {
		s.Fatal(err)
	}
	synctest.Wait()
}

func (s *pipelineTest) success(term uint64) []byte {
	return responseBytes(s, &raft.AppendEntriesResponse{Term: term, Success: true}, "")
}

// serve answers every request, until the stream ends.
func (s *pipelineTest) serve(answer []byte) {
	go func() {
		for {
			if _, err := s.in.request(); err != nil {
				return
			}
			if _, err := s.peer.Write(answer); err != nil {
				return
			}
		}
	}()
}

// wantBlocked fails the test if AppendEntries has returned.
func (s *pipelineTest) wantBlocked(returned <-chan error) {
	s.Helper()
	synctest.Wait()
	select {
	case err := <-returned:
		s.Fatal("it has returned", err)
	default:
	}
}

// As in raft's own pipeline, AppendEntries returns once another request may be in flight.
func TestPipelineDepth(t *testing.T) {
	runPipelineTest(t, 2, func(s *pipelineTest) {
		sent := make(chan struct{})
		go func() { // read the requests without responding
			for term := range uint64(2) {
				s.wantRequest(term + 1)
			}
			close(sent)
		}()
		_, first := s.send(1)
		testenv.Must(t, <-first)
		_, second := s.send(2)
		s.wantBlocked(second)
		<-sent
		s.respond(s.success(1))
		testenv.Must(t, <-second)
		f := <-s.p.Consumer()
		if f.Request().Term != 1 || f.Error() != nil || !f.Response().Success || f.Response().Term != 1 || f.Start().IsZero() {
			t.Errorf("%+v %v", f.Response(), f.Error())
		}
	})
}

// Raft stops consuming responses after the first rejection, so the pipeline must not wait for it.
func TestPipelineClosesOnRejection(t *testing.T) {
	for name, refusal := range map[string][]byte{
		"no success":    responseBytes(t, &raft.AppendEntriesResponse{Term: 1, LastLog: 3}, ""),
		"a newer term":  responseBytes(t, &raft.AppendEntriesResponse{Term: 2, Success: true}, ""),
		"raft's error":  responseBytes(t, &raft.AppendEntriesResponse{}, "no room"),
		"not an answer": {1, 0, 0, 0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			runPipelineTest(t, 2, func(s *pipelineTest) {
				go func() { s.wantRequest(1); s.wantRequest(1) }()
				f, first := s.send(1)
				_, second := s.send(1)
				s.wantBlocked(second)
				s.respond(refusal)
				if err := <-first; err != nil {
					t.Error(err)
				}
				<-second // it must return, with or without an error, depending on whether the pipeline closed first
				for range 10 {
					if _, err := s.p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{}); err == nil {
						t.Error("another came through")
					}
				}
				if f.Error() == nil && f.Response().Success && f.Response().Term == 1 {
					t.Error("no refusal")
				}
			})
		})
	}
}

// Neither AppendEntries nor Close may hang after raft has stopped consuming responses.
func TestPipelineWithoutReader(t *testing.T) {
	runPipelineTest(t, 2, func(s *pipelineTest) {
		s.serve(s.success(1))
		for n := range 2 * appendUnconsumedMax {
			_, err := s.p.AppendEntries(&raft.AppendEntriesRequest{Term: 1, LeaderCommitIndex: uint64(n)}, &raft.AppendEntriesResponse{})
			if errors.Is(err, raft.ErrPipelineShutdown) && n > appendUnconsumedMax {
				return
			}
			if err != nil {
				t.Fatal(n, err)
			}
		}
		t.Error("the answers are kept without end")
	})
}

func TestPipelineCloseInFlight(t *testing.T) {
	t.Run("waiting for room", func(t *testing.T) {
		runPipelineTest(t, 2, func(s *pipelineTest) {
			go func() { s.wantRequest(1); s.wantRequest(2) }()
			f, _ := s.send(1)
			_, second := s.send(2)
			s.wantBlocked(second)
			if err := s.p.Close(); err != nil {
				t.Error(err)
			}
			wantErr(t, <-second, raft.ErrPipelineShutdown, "")
			if f.Error() == nil || f.Response().Success {
				t.Error("what was in flight has not failed")
			}
		})
	})
	t.Run("writing", func(t *testing.T) {
		runPipelineTest(t, 2, func(s *pipelineTest) {
			_, first := s.send(1)
			s.wantBlocked(first)
			_ = s.p.Close()
			wantErr(t, <-first, raft.ErrPipelineShutdown, "")
		})
	})
	t.Run("twice, idle", func(t *testing.T) {
		runPipelineTest(t, 2, func(s *pipelineTest) {
			_, _ = s.p.Close(), s.p.Close()
			_, sent := s.send(1)
			wantErr(t, <-sent, raft.ErrPipelineShutdown, "")
		})
	})
}

func TestPipelineDeadlines(t *testing.T) {
	t.Run("a peer that does not read", func(t *testing.T) {
		runPipelineTest(t, 2, func(s *pipelineTest) {
			begin := time.Now()
			_, sent := s.send(1)
			wantErr(t, <-sent, ErrTimeout, "")
			if took := time.Since(begin); took != pipeTimeout {
				t.Error(took)
			}
		})
	})
	t.Run("a peer that does not answer", func(t *testing.T) {
		runPipelineTest(t, 2, func(s *pipelineTest) {
			time.Sleep(pipeTimeout / 2) // the deadline counts from the request
			begin := time.Now()
			go func() { s.wantRequest(1) }()
			f, _ := s.send(1)
			wantErr(t, f.Error(), ErrTimeout, "")
			if took := time.Since(begin); took != pipeTimeout {
				t.Error(took)
			}
			select {
			case <-s.p.Consumer():
				t.Error("raft takes it for a sign of life")
			default:
			}
		})
	})
	t.Run("the second counts from the first's answer", func(t *testing.T) {
		runPipelineTest(t, 3, func(s *pipelineTest) {
			go func() { s.wantRequest(1); s.wantRequest(2) }()
			_, _ = s.send(1)
			second, _ := s.send(2)
			time.Sleep(pipeTimeout - time.Second)
			s.respond(s.success(1))
			begin := time.Now()
			wantErr(t, second.Error(), ErrTimeout, "")
			if took := time.Since(begin); took != pipeTimeout {
				t.Error(took)
			}
		})
	})
	t.Run("idle for long, and an answer in pieces", func(t *testing.T) {
		runPipelineTest(t, 2, func(s *pipelineTest) {
			time.Sleep(10*pipeTimeout - time.Second)
			go func() { s.wantRequest(1) }()
			f, _ := s.send(1)
			for _, b := range s.success(1) { // the read deadline passes meanwhile
				time.Sleep(2 * time.Second / 30)
				s.respond([]byte{b})
			}
			if err := f.Error(); err != nil || !f.Response().Success {
				t.Error(err)
			}
		})
	})
}

func TestPipelineEndsWithItsStream(t *testing.T) {
	for name, c := range map[string]struct {
		end  func(s *pipelineTest)
		want error
	}{
		"closed":               {func(s *pipelineTest) { _ = s.peer.Close() }, ErrLost},
		"garbage":              {func(s *pipelineTest) { s.respond([]byte("HTTP/1.1 400")) }, ErrProtocol},
		"one answer too many":  {func(s *pipelineTest) { s.respond(append(s.success(1), s.success(1)...)) }, ErrProtocol},
		"closed in the middle": {func(s *pipelineTest) { s.respond(s.success(1)[:9]); _ = s.peer.Close() }, ErrLost},
	} {
		t.Run(name, func(t *testing.T) {
			runPipelineTest(t, 2, func(s *pipelineTest) {
				go func() { s.wantRequest(1) }()
				_, sent := s.send(1)
				testenv.Must(t, <-sent)
				c.end(s)
				synctest.Wait()
				_, again := s.send(1)
				wantErr(t, <-again, c.want, "")
			})
		})
	}
}

// An idle follower is sent only new information and an occasional keepalive. A skipped request still reports a broken
// stream.
func TestPipelineSkipsRedundantRequests(t *testing.T) {
	runPipelineTest(t, 100, func(s *pipelineTest) {
		sent := 0
		go func() {
			for {
				if _, err := s.in.request(); err != nil {
					return
				}
				sent++
				if _, err := s.peer.Write(s.success(1)); err != nil {
					return
				}
			}
		}()
		send := func(last, commit uint64, entries ...*raft.Log) int {
			t := s.T
			t.Helper()
			before := sent
			req := &raft.AppendEntriesRequest{Term: 1, PrevLogEntry: last, PrevLogTerm: 1, LeaderCommitIndex: commit, Entries: entries}
			if _, err := s.p.AppendEntries(req, &raft.AppendEntriesResponse{}); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			return sent - before
		}
		for _, step := range []struct {
			name         string
			last, commit uint64
			entries      []*raft.Log
			after        time.Duration
			want         int
		}{
			{name: "the first", last: 7, commit: 7, want: 1},
			{name: "the same", last: 7, commit: 7},
			{name: "an entry", last: 7, commit: 7, entries: []*raft.Log{{Index: 8, Term: 1}}, want: 1},
			{name: "nothing behind it", last: 8, commit: 7},
			{name: "its commit", last: 8, commit: 8, want: 1},
			{name: "the same again", last: 8, commit: 8, after: appendKeepalive / 2},
			{name: "a sign of life", last: 8, commit: 8, after: appendKeepalive / 2, want: 1},
		} {
			time.Sleep(step.after)
			if got := send(step.last, step.commit, step.entries...); got != step.want {
				s.Errorf("%s: %d requests were sent, want %d", step.name, got, step.want)
			}
		}
		_ = s.peer.Close()
		synctest.Wait()
		if _, err := s.p.AppendEntries(&raft.AppendEntriesRequest{Term: 1, PrevLogEntry: 8, PrevLogTerm: 1, LeaderCommitIndex: 8}, nil); err == nil {
			s.Error("a request on a stream that has ended went well")
		}
	})
}

// A long link stays full, but a follower that is late still stops the sender.
func TestPipelineOverALongLink(t *testing.T) {
	const roundTrip, pause = 80 * time.Millisecond, 4 * time.Millisecond
	runPipelineTest(t, 2, func(s *pipelineTest) {
		go func() { _, _ = io.Copy(io.Discard, s.peer) }()
		s.send(1)
		time.Sleep(roundTrip)
		s.respond(s.success(1))
		for range roundTrip / pause {
			if f, _ := s.send(1); f == nil {
				t.Fatalf("request %d waits for a response that cannot have come", s.sent)
			}
			time.Sleep(pause)
		}
		time.Sleep(roundTrip / 4)
		_, late := s.send(1)
		s.wantBlocked(late)
	})
}
