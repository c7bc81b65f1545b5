package readquorum

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

const (
	near  = 100 * time.Microsecond
	far   = 20 * time.Millisecond
	never = time.Hour
)

// follower answers with the reply that it has when a question leaves. That arrives after its delay.
type follower struct {
	reply link.TermReply
	delay time.Duration
	asked int
	conn  net.Conn
}

// scene has a Confirmer whose followers are a little farther away, one after the other.
type scene struct {
	*Confirmer
	t     *testing.T
	offer atomic.Pointer[Offer]
	woken atomic.Int64
	// loopIsBusy keeps the questions back until Flush.
	loopIsBusy atomic.Bool

	mu        sync.Mutex
	followers map[string]*follower
}

func (s *scene) RoundEnded() { s.woken.Add(1) }

func inScene(t *testing.T, ids string, delay time.Duration, play func(s *scene)) {
	synctest.Test(t, func(t *testing.T) {
		s := &scene{t: t, followers: map[string]*follower{}}
		q := &link.ReadQuorum{Leadership: link.Leadership{Cluster: "c", Term: 5, Leader: "l"}, Need: len(ids) / 2}
		for i, id := range ids {
			v := link.Voter{ID: string(id), Instance: "i", Process: "p"}
			q.Followers = append(q.Followers, v)
			s.followers[v.ID] = &follower{reply: link.TermReply{Voter: v, Leadership: q.Leadership}, delay: delay + time.Duration(i)}
		}
		s.offer.Store(&Offer{ReadQuorum: q, Digest: q.Digest(), Detour: 2 * delay})
		s.Confirmer = New(Config{
			Offer: s.offer.Load, Dial: s.dial,
			Poll: func(net.Conn, func(bool)) func() { return nil }, Defer: func(*Confirmer) bool { return s.loopIsBusy.Load() },
		})
		go s.Run(t.Context())
		s.keepReading()
		play(s)
	})
}

func (s *scene) change(ids string, do func(*follower)) {
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		do(s.followers[string(id)])
	}
}

func (s *scene) dial(_ context.Context, id string) (net.Conn, error) {
	ours, theirs := net.Pipe()
	go func() {
		for {
			if _, err := io.ReadFull(theirs, make([]byte, len(termCommand))); err != nil {
				return
			}
			s.mu.Lock()
			f := s.followers[id]
			f.asked++
			f.conn = theirs
			text, _ := json.Marshal(f.reply)
			time.AfterFunc(f.delay, func() { fmt.Fprintf(theirs, "$%d\r\n%s\r\n", len(text), text) })
			s.mu.Unlock()
		}
	}()
	return ours, nil
}

// keepReading reads for some seconds, and counts the verdicts. It ends between two reviews.
func (s *scene) keepReading() (verdicts [3]int) {
	for range 25 {
		r := s.Join()
		time.Sleep(202 * time.Millisecond)
		if r != nil {
			verdicts[r.Verdict(nil)]++
		}
	}
	return verdicts
}

func (s *scene) expect(r *Round, after time.Duration, want relay.Verdict) {
	s.t.Helper()
	if r == nil {
		s.t.Fatal("there is no round")
	}
	time.Sleep(after)
	synctest.Wait()
	if got := r.Verdict(s); got != want {
		s.t.Fatalf("the verdict is %d, want %d", got, want)
	}
}

func TestOnlyTheExpectedAnswerCounts(t *testing.T) {
	for name, differ := range map[string]func(*follower){
		"later term":   func(f *follower) { f.reply.Term++ },
		"earlier term": func(f *follower) { f.reply.Term-- },
		"leader":       func(f *follower) { f.reply.Leader = "" },
		"cluster":      func(f *follower) { f.reply.Cluster = "c.2.1" },
		"node":         func(f *follower) { f.reply.ID = "x" },
		"directory":    func(f *follower) { f.reply.Instance = "x" },
		"process":      func(f *follower) { f.reply.Process = "x" },
		"old copy":     func(f *follower) { f.reply = link.TermReply{} },
	} {
		t.Run(name, func(t *testing.T) {
			inScene(t, "ab", near, func(s *scene) {
				s.expect(s.Join(), near, relay.Confirmed)
				s.change("ab", differ)
				s.expect(s.Join(), near, relay.Unconfirmed)
				if verdicts := s.keepReading(); verdicts != [3]int{} {
					s.t.Errorf("further rounds: %v", verdicts)
				}
			})
		})
	}
}

func TestAnswerToAnEarlierQuestionDoesNotCount(t *testing.T) {
	for _, delay := range []time.Duration{near, far} {
		inScene(t, "ab", delay, func(s *scene) {
			first := s.Join()
			s.expect(first, delay/2, relay.Pending)
			s.change("ab", func(f *follower) { f.reply.Term++ })
			second := s.Join()
			s.expect(second, delay/2, relay.Pending)
			s.expect(first, 0, relay.Confirmed)
			s.expect(second, delay, relay.Unconfirmed)
			if s.woken.Load() != 2 {
				s.t.Errorf("%d of 2 waiters were woken", s.woken.Load())
			}
		})
	}
}

func TestRoundNeedsAMajority(t *testing.T) {
	inScene(t, "abcd", near, func(s *scene) {
		s.change("bcd", func(f *follower) { f.delay = never })
		r := s.Join()
		s.expect(r, 2*near, relay.Pending)
		s.expect(r, 2*lateAfter, relay.Unconfirmed)
	})
	inScene(t, "aaaa", near, func(s *scene) {
		if s.Join() != nil {
			s.t.Error("a voter counts twice")
		}
	})
}

func TestReadsShareRoundsNearbyAndOverlapThemFarAway(t *testing.T) {
	inScene(t, "ab", near, func(s *scene) {
		s.change("ab", func(f *follower) { f.asked = 0 })
		for range 100 {
			s.Join()
		}
		s.expect(s.Join(), 2*near, relay.Confirmed)
		asked := 0
		s.change("ab", func(f *follower) { asked += f.asked })
		if asked != 2 {
			s.t.Errorf("%d questions, want one for the first read and one for the rest", asked)
		}
	})
	inScene(t, "ab", far, func(s *scene) {
		s.expect(s.Join(), far/2, relay.Pending)
		s.expect(s.Join(), far, relay.Confirmed)
	})
}

func TestSilenceCostsOneWait(t *testing.T) {
	for _, delay := range []time.Duration{never, 3 * lateAfter} {
		for _, slow := range []string{"a", "ab"} {
			inScene(t, "ab", near, func(s *scene) {
				s.change(slow, func(f *follower) { f.delay = delay })
				if verdicts := s.keepReading(); verdicts[relay.Unconfirmed] != 1 || (verdicts[relay.Confirmed] > 0) != (slow == "a") {
					s.t.Errorf("while %s take %v: %v", slow, delay, verdicts)
				}
				s.change(slow, func(f *follower) { f.delay = near })
				s.keepReading()
				s.expect(s.Join(), 2*near, relay.Confirmed)
			})
		}
	}
}

func TestVotersFartherThanTheDetourAreNotAsked(t *testing.T) {
	inScene(t, "ab", near, func(s *scene) {
		s.change("ab", func(f *follower) { f.delay = far })
		s.keepReading()
		if s.Join() != nil {
			s.t.Error("the leader would be faster")
		}
	})
}

func TestLostConnectionEndsItsRoundAtOnce(t *testing.T) {
	inScene(t, "ab", far, func(s *scene) {
		r := s.Join()
		s.change("a", func(f *follower) { _ = f.conn.Close() })
		s.expect(r, 0, relay.Unconfirmed)
		time.Sleep(time.Second)
		s.change("ab", func(f *follower) { _ = f.conn.Close() })
		time.Sleep(time.Minute)
		s.expect(s.Join(), 2*far, relay.Confirmed) // Even a rare read finds its voters ready.
	})
}

func TestNewQuorumNeedsNewAnswers(t *testing.T) {
	inScene(t, "ab", near, func(s *scene) {
		q := *s.offer.Load().ReadQuorum
		q.Term++
		s.offer.Store(&Offer{ReadQuorum: &q, Digest: q.Digest()})
		if verdicts := s.keepReading(); verdicts != [3]int{} {
			s.t.Errorf("rounds with followers of the old term: %v", verdicts)
		}
		s.change("b", func(f *follower) { f.reply.Term++ })
		s.keepReading()
		r := s.Join()
		s.expect(r, 2*near, relay.Confirmed)
		if r.Digest() != q.Digest() {
			s.t.Error("the round names another quorum than it has asked")
		}
	})
}

// Its questions would go to the new voters, while the leader is told the digest of the old ones.
func TestNewQuorumEndsTheRoundThatHasNotLeft(t *testing.T) {
	inScene(t, "ab", near, func(s *scene) {
		s.loopIsBusy.Store(true)
		r := s.Join()
		q := *s.offer.Load().ReadQuorum
		q.Term++
		s.change("ab", func(f *follower) { f.reply.Term++ })
		s.offer.Store(&Offer{ReadQuorum: &q, Digest: q.Digest()})
		time.Sleep(2 * time.Second)
		s.Flush()
		s.expect(r, 2*near, relay.Unconfirmed)
	})
}

func TestOneDissentSpoilsARoundForGood(t *testing.T) {
	for _, dissenter := range []string{"a", "b"} {
		inScene(t, "abcd", near, func(s *scene) {
			s.change(dissenter, func(f *follower) { f.reply.Term++ })
			s.expect(s.Join(), 2*near, relay.Unconfirmed)
		})
	}
}
