package pitr

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// typing puts somebody at the source's terminal.
func typing(s *Source, answer string) {
	s.ui, s.interactive = terminal.New(strings.NewReader(answer+"\n"), io.Discard, io.Discard), true
}

func warnings(t *testing.T, s *Source, m Moment) string {
	t.Helper()
	_, plan := extracted(t, s, Selection{Moment: m})
	return strings.Join(plan.Warnings, "\n")
}

func TestSeveralClusters(t *testing.T) {
	old, fresh := newNode(firstID), newNode(secondID)
	old.Do("SET a 1")
	s := archived(t, old, fresh)
	flushed := live{shards: []string{secondID}}
	for _, into := range []live{{}, {shards: []string{secondID}, keyspace: "db0:keys=1"}, flushed} {
		s.into = into
		if _, err := s.Extract(t.Context(), Selection{}); !errors.Is(err, archive.ErrSeveralClusters) {
			t.Errorf("into %+v: %v", into, err)
		}
	}
	refused(t, s, Moment{Time: "2001-01-01"}, "1) "+firstID, " B, from 20", "(the cluster at --addr)\n", "--cluster")
	for _, answer := range []string{"", "yes", "3", "aa"} {
		typing(s, answer)
		refused(t, s, Moment{}, "none was chosen")
	}
	for _, answer := range []string{"1", "aaaa"} {
		typing(s, answer)
		testenv.Contains(t, warnings(t, s, Moment{}), firstID+", which is not the one at --addr")
	}

	s.into.unused, s.interactive = true, false
	m, _ := extracted(t, s, Selection{})
	expect(t, m, "GET a", "1")
	s.Cluster = "bb"
	m, _ = extracted(t, s, Selection{})
	expect(t, m, "GET a", "-")
	s.Timelines = []string{"x"}
	refused(t, s, Moment{}, "no timeline")
}

func TestTimelineWithLostWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, store := newNode(firstID), &s3test.Memory{}
		night := n.Do("SET a 1")
		shared := pass(time.Second)
		n.Do("SET lost 1")
		first := newHistory(t, store, n).base(1).segment(1, n.Applied())
		time.Sleep(time.Second)

		back := n.Copy(night)
		second := newHistory(t, store, back)
		second.Run.Reason, second.Run.Parent, second.Run.Join = archive.Rewound, first.Run.ID, first.point(night)
		second.Run.Began = time.Now().UnixMilli()
		back.Elect()
		second.segment(night, back.Applied())
		s := sourceOf(t, store)
		s.into = live{shards: []string{firstID}, unused: true}
		refused(t, s, Moment{}, "has lost writes", first.Run.ID, second.Run.ID, "--timeline")
		if text := warnings(t, s, shared); text != "" {
			t.Error(text)
		}
		typing(s, "2")
		m, _ := extracted(t, s, Selection{})
		expect(t, m, "MGET a lost", "1 1")

		// Once the cluster has taken a write, the newest moment is its own.
		second.segment(back.Applied(), back.Do("SET later 1"))
		s = sourceOf(t, store)
		testenv.Contains(t, warnings(t, s, Moment{}), "--timeline "+first.Run.ID)
		s.Timelines = []string{first.Run.ID}
		testenv.Contains(t, warnings(t, s, Moment{}), "--timeline "+second.Run.ID)
	})
}

func TestAShardWhoseArchiveEndsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, store := newMove(t), &s3test.Memory{}
		quiet := newHistory(t, store, m.target).base(1).segment(1, m.target.Applied())
		time.Sleep(time.Minute)
		moment := pass(time.Second)
		newHistory(t, store, m.source).base(1).segment(1, m.source.Do("INCR a"))
		check := func(s *Source, want string) {
			t.Helper()
			for _, at := range []Moment{{}, moment, {Before: fmt.Sprint("aaaa:", m.source.Applied())}} {
				want := want
				if want == "" && at == (Moment{}) {
					want = "an archive ends with its last upload"
				}
				if got := warnings(t, s, at); !strings.Contains(got, want) || want == "" && got != "" {
					t.Errorf("%+v: %q, want %q", at, got, want)
				}
			}
		}
		s := sourceOf(t, store)
		check(s, "the archive of shard bbbbbbbb ends earlier by 1m")
		s.into.complete = map[string]uint64{secondID: m.target.Applied()}
		check(s, "")

		now, last := time.Now().UnixMilli(), quiet.point(m.target.Applied())
		for want, sign := range map[string]archive.Sign{
			"":                        {Last: last, Through: now},
			"its uploads had stalled": {Last: last, Through: last.Time},
			"are gone":                {Last: archive.Point{Index: last.Index + 5, Time: now}, Through: now},
		} {
			signed := store.Clone()
			sign.At, sign.Run, sign.Timeline, sign.Every = now, quiet.Run.ID, quiet.Run.Timeline, time.Minute
			testenv.Must(t, archive.PutNote(t.Context(), signed, secondID, sign))
			check(sourceOf(t, signed), want)
		}
	})
}
