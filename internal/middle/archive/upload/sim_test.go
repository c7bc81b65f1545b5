package upload_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Random nights: objects are damaged and deleted, the store fails, leaders change, a copy of the cluster comes and goes,
// and members change their settings. After each, with some quiet, all that the status claims must replay, and what the
// retention covers must be claimed unless something was harmed.
func TestRandomNights(t *testing.T) {
	for seed := range uint64(testenv.Size(3, 200)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inWorld(t, func(w *world, n *archivetest.Node) {
				w.retention = 20 * time.Second
				s := &night{world: w, node: n, rand: rand.New(rand.NewPCG(seed, 0)), leader: w.lead(n)}
				s.other = w.retention
				var recipient string
				w.keys, recipient = newIdentity(w)
				for range 6 {
					s.move(recipient)
					write(n, s.upTo(6*time.Second))
				}
				s.check()
			})
		})
	}
}

type night struct {
	*world
	node   *archivetest.Node
	leader leader
	rand   *rand.Rand
	other  time.Duration // the retention of another member
	harmed bool
}

func (s *night) upTo(d time.Duration) time.Duration { return time.Duration(s.rand.Int64N(int64(d))) }

func (s *night) move(recipient string) {
	switch s.rand.IntN(8) {
	case 0, 1:
		if names := s.store.Names([]string{".seg", ".base", ""}[s.rand.IntN(3)]); len(names) > 0 {
			how := []string{"emptied", "truncated", "flipped", "deleted"}[s.rand.IntN(4)]
			name := names[s.rand.IntN(len(names))]
			s.Logf("%s: %s", how, name)
			s.store.Edit(name, harms[how])
			s.harmed = true
		}
	case 2:
		s.Log("the archive is deleted")
		s.harm("", remove)
		s.harmed = true
	case 3:
		op := everything[s.rand.IntN(len(everything))]
		s.Logf("%s fails", op)
		s.fail([]error{errDown, s3test.Unanswered{}}[s.rand.IntN(2)], op)
		write(s.node, s.upTo(10*time.Second))
		s.fail(nil)
	case 4:
		s.Log("another leader")
		s.leader.stop()
		s.leader = s.lead(s.node)
	case 5:
		s.runCopy()
	case 6:
		s.other += s.upTo(time.Minute).Round(time.Second)
		settings := fsm.MemberArchive{URL: "s3://test", RetentionMillis: s.other.Milliseconds()}
		if s.rand.IntN(2) == 0 {
			settings.Recipients = recipient
		}
		s.Logf("a member has %+v", settings)
		announce(s.node, "n2", settings)
	case 7:
		s.Log("a base on request")
		testenv.Must(s, s.leader.RequestBase())
	}
}

// runCopy runs a copy of the cluster for a while, which must delete nothing.
func (s *night) runCopy() {
	s.Log("a copy runs")
	// The archive may have lost all signs of the original.
	time.Sleep(s.leader.Status().Settings.Retention/4 + 6*time.Second)
	clone := s.node.Copy(s.node.Applied())
	announce(clone, "n2", fsm.MemberArchive{})
	s.through = neverDeleting{s.store, s.world}
	l := s.leadWith(s.uploaderWith(clone, func() time.Duration { return 4 * time.Second }), clone.Elect())
	s.through = nil
	for range 8 {
		clone.Do("INCR copy")
		s.node.Do("INCR counter")
		time.Sleep(s.upTo(10 * time.Second))
	}
	l.stop()
}

type neverDeleting struct {
	*s3test.Memory
	t *world
}

func (n neverDeleting) Delete(_ context.Context, name string) error {
	n.t.Errorf("the copy deletes %s", name)
	return nil
}

func (s *night) check() {
	time.Sleep(3 * time.Minute)
	write(s.node, time.Second)
	settle()
	status, frozen := s.leader.Status(), s.store.Clone()
	s.leader.stop()
	s.store = frozen
	if status.To.Index != s.node.Applied() || status.Lag != 0 || !s.harmed && status.Problem() != "" {
		s.Fatalf("at entry %d: %+v", s.node.Applied(), status)
	}
	var own *archive.Timeline
	for _, t := range s.shard().Timelines {
		if t.Head.ID == status.Evidence.Run {
			own = t
		}
	}
	if own == nil {
		s.Fatalf("no timeline ends with run %s: %q", status.Evidence.Run, s.store.Names(""))
	}
	claimed := []archive.Point{status.From, status.To}
	for _, gap := range status.Gaps {
		claimed = append(claimed, gap.From, gap.To)
	}
	for _, p := range claimed {
		s.reaches(own, s.node, p.Index)
	}
	if kept := time.Since(time.UnixMilli(status.From.Time)); !s.harmed && (kept < s.other || status.GapCount > 0) {
		s.Errorf("it goes back %v of %v, with %d gaps", kept, s.other, status.GapCount)
	}
}
