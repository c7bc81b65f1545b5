package archive_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// shelf is an archive in which the time of each entry, in milliseconds, is its index, plus a year from entry afterJump
// on. Its objects have short labels: "a:10" is the base of run a at entry 10, and "a:11-20" is a segment.
type shelf struct {
	t      *testing.T
	store  *s3test.Memory
	runs   map[string]*archive.Run
	own    *archive.Run
	names  map[string]string // by label
	damage archive.Damage
}

const (
	afterJump  = 1 << 20
	yearMillis = 365 * 24 * 60 * 60 * 1000
)

func entryAt(index uint64) archive.Entry {
	header := fsm.EntryHeader{Kind: fsm.EntryTick, Time: int64(index)}
	if index >= afterJump {
		header.Time += yearMillis
	}
	return archive.Entry{Index: index, Data: fsm.AppendEntryHeader(nil, header)}
}

func pointAt(index uint64) archive.Point { return archive.Point{}.After(entryAt(index)) }

// newShelf stores objects by their labels. Besides those, "b<a@20" begins a run and its timeline after entry 20 of
// another. A label may end with "!" for known damage, "?" for a base without a receipt, or "…" for an incomplete one.
// "b*500", ahead of the run's objects, says that run b began at time 500, and that log time had been corrected once.
// The run that is named last is the one that tidies.
func newShelf(t *testing.T, labels string) *shelf {
	s := &shelf{
		t: t, store: &s3test.Memory{}, runs: map[string]*archive.Run{}, names: map[string]string{}, damage: archive.Damage{},
	}
	for label := range strings.FieldsSeq(labels) {
		s.own = s.run(label[:1])
		var first, last uint64
		if n, _ := fmt.Sscanf(label[1:], ":%d-%d", &first, &last); n == 2 {
			s.names[label] = s.putSegment(pointAt(first-1), last)
		} else if n == 1 {
			s.names[label] = s.putBase(label, first)
		} else if n, _ := fmt.Sscanf(label[1:], "*%d", &s.own.Began); n == 1 {
			s.own.Corrections = 1
		} else {
			_, err := fmt.Sscanf(label[1:], "<%1s@%d", &s.own.Parent, &last)
			testenv.Must(t, err)
			s.own.Join = pointAt(last)
		}
		if strings.HasSuffix(label, "!") {
			s.damage[s.names[label]] = archive.ErrDamaged
		}
	}
	return s
}

func (s *shelf) run(id string) *archive.Run {
	if s.runs[id] == nil {
		s.runs[id] = archive.NewRun(clusterID, "")
		s.runs[id].ID, s.runs[id].Timeline = id, id
	}
	return s.runs[id]
}

func (s *shelf) putSegment(after archive.Point, last uint64) (name string) {
	batch := archive.Writer{Store: s.store, Run: s.own}.NewBatch(after)
	for batch.Next() <= last {
		testenv.Must(s.t, batch.Add(entryAt(batch.Next())))
	}
	segment, err := batch.Put(s.t.Context())
	testenv.Must(s.t, err)
	return segment.Name()
}

func (s *shelf) putBase(label string, index uint64) (name string) {
	ctx := s.t.Context()
	base, err := archive.Writer{Store: s.store, Run: s.own}.PutBase(ctx, pointAt(index), func(w io.Writer) error {
		_, err := io.WriteString(w, label)
		return err
	})
	testenv.Must(s.t, err)
	name = base.Objects()[0].Name
	if strings.HasSuffix(label, "…") {
		testenv.Must(s.t, s.store.Delete(ctx, name))
		name = strings.Replace(name, "-1.base", "-0.base", 1)
		testenv.Must(s.t, s.store.Put(ctx, name, []byte(label)))
	} else if !strings.HasSuffix(label, "?") {
		testenv.Must(s.t, archive.PutNote(ctx, s.store, clusterID, base.Receipt()))
	}
	return name
}

func (s *shelf) list() *archive.Shard {
	shard, err := archive.LoadShard(s.t.Context(), s.store, clusterID)
	testenv.Must(s.t, err)
	return shard
}

const tidyTime = 1000

// policy keeps the moments from a time on, or all if that is 0.
func (s *shelf) policy(shard *archive.Shard, from int64) archive.Policy {
	p := archive.Policy{Now: tidyTime, Own: shard.TimelineOf(s.own), Damage: s.damage}
	if from > 0 {
		p.Retention = time.Duration(tidyTime-from) * time.Millisecond
	}
	return p
}

func (s *shelf) tidy(from int64, window time.Duration) (changed bool, err error) {
	shard := s.list()
	p := s.policy(shard, from)
	p.Window = window
	return archive.Tidy(s.t.Context(), archive.Reader{Store: s.store}, shard, p)
}

func sorted(labels []string) string {
	return strings.Join(slices.Compact(slices.Sorted(slices.Values(labels))), " ")
}

func (s *shelf) deleted() string {
	var labels []string
	for label, name := range s.names {
		if len(s.store.Names(name)) == 0 {
			labels = append(labels, label)
		}
	}
	return sorted(labels)
}

func (s *shelf) added() string {
	var labels []string
	for _, run := range s.list().Runs {
		for _, segment := range run.Segments {
			if !slices.Contains(slices.Collect(maps.Values(s.names)), segment.Name()) {
				labels = append(labels, fmt.Sprintf("%s:%d-%d", run.ID, segment.First, segment.Last.Index))
			}
		}
	}
	return sorted(labels)
}

func TestRetentionDeletesOnlyWhatNoKeptMomentNeeds(t *testing.T) {
	const (
		plain = "a:10 a:11-20 a:20 a:21-21 a:22-30"
		gap   = "a:10 a:11-20 a:40 a:41-50"
		left  = "a:10 a:11-20 a:21-30 b<a@20 b:21-40 "
	)
	for _, c := range []struct {
		name, objects    string
		from             int64
		deleted, anchors string
	}{
		{"no retention", plain, 0, "", ""},
		{"no retention, and entries before the base", "a:11-20 a:20", 0, "", ""},
		{"a moment before all bases", plain, 5, "", ""},
		{"a moment just before a base", plain, 19, "", ""},
		{"the moment of a base", plain, 20, "a:10", "a:20"},
		{"the moment after a base", plain, 21, "a:10 a:11-20", "a:20"},
		{"an idle cluster", plain, 900, "a:10 a:11-20", "a:20"},
		{"only bases", "a:19 a:20", 20, "a:19", "a:20"},
		{"one base", "a:20", 900, "", ""},
		{"entries before the only base", "a:20-20 a:20", 900, "a:20-20", "a:20"},
		{"entries long before the only base", "a:11-12 a:20", 15, "a:11-12", "a:20"},
		{"no base", "a:11-20", 900, "", ""},
		{"the last moment before a gap", gap, 20, "", ""},
		{"a moment in a gap", gap, 21, "a:10 a:11-20", "a:40"},
		{"a second base after a gap", gap + " a:50", 900, "a:10 a:11-20 a:40 a:41-50", "a:50"},
		{"a damaged base", "a:10 a:11-20 a:20! a:21-30", 25, "a:20!", ""},
		{"a damaged base within the retention", "a:10 a:11-20 a:20! a:21-30", 20, "", ""},
		{"an upload in progress", "a:10 a:11-20 a:20…", 900, "", ""},
		{"an upload that was given up", "a:19… a:20", 0, "a:19…", ""},
		{"an upload at the newest base", "b:20… a:20", 0, "", ""},
		{"an upload that only one timeline has passed", "a:10 b:15… b:20", 0, "b:15…", ""},

		{"a base that the current timeline needs", "a:10 a:11-20 a:21-30 a:30 a:31-50 b<a@20 b:21-60", 40, "a:21-30", "a:30"},
		{"a base that an earlier timeline needs", "a:10 a:11-20 a:21-50 b<a@20 b:21-30 b:30 b:31-60", 40, "b:21-30", "b:30"},
		{"the last moment of an earlier timeline", left + "b:25", 30, "", "b:25"},
		{"a timeline that has ended", left + "b:25", 31, "a:10 a:11-20 a:21-30", "b:25"},
		{"a successor that shares the base", left, 31, "a:21-30", "a:10"},
		{"a successor without a base", "a:10 b:21-40", 900, "", ""},
		{"a successor whose base nobody has read", "a:10 b:40?", 900, "", ""},
		{"a successor whose base is damaged", "a:10 b:40!", 30, "", ""},
		{"a successor that has a gap at its end", "a:10 b:20 b:31-40", 900, "", ""},
		{"two successors", "a:10 b:40 c:50", 30, "a:10", "c:50"},
		{"the writer's own timeline", "b:40 a:10", 900, "", "b:40"},

		{"segments that were merged", "a:10 a:11-20 a:21-30 a:11-30 a:31-31", 0, "a:11-20 a:21-30", ""},
		{"two merges", "a:11-20 a:11-30 a:31-40 a:31-50", 0, "a:11-20 a:31-40", ""},
		{"a damaged merge", "a:10 a:11-20 a:21-30 a:11-30!", 0, "", ""},
		{"the same entries in another run", "a:10 a:11-30 b<a@10 b:11-20", 0, "", ""},
	} {
		s := newShelf(t, c.objects)
		shard := s.list()
		var anchors []string
		for _, base := range shard.Anchors(s.policy(shard, c.from)) {
			anchors = append(anchors, fmt.Sprintf("%s:%d", base.Run.ID, base.Index))
		}
		changed, err := s.tidy(c.from, 0)
		testenv.Must(t, err)
		if got := s.deleted(); got != c.deleted || changed != (got != "") {
			t.Errorf("%s: retention deletes %q, want %q; it reports a change: %t", c.name, got, c.deleted, changed)
		}
		if got := sorted(anchors); got != c.anchors {
			t.Errorf("%s: the bases %q are read before that, want %q", c.name, got, c.anchors)
		}
	}
}

func TestRetentionDoesNotCountAJumpOfTheClocks(t *testing.T) {
	const before, after = "a:1048560 a:1048561-1048570 a:1048570 a:1048571-1048575", " a:1048576-1048580 a:1048580"
	for _, c := range []struct {
		name, objects string
		sinceJump     int64
		deleted       string
	}{
		{"no entry has followed the jump", before, 10, ""},
		{"a base has followed the jump", before + after, 10, ""},
		{"the retention has passed since the jump", before + after, 200, before + " a:1048576-1048580"},
	} {
		s := newShelf(t, c.objects)
		shard := s.list()
		p := s.policy(shard, 0)
		p.Now, p.Retention = afterJump+yearMillis+c.sinceJump, 100*time.Millisecond
		_, err := archive.Tidy(t.Context(), archive.Reader{Store: s.store}, shard, p)
		testenv.Must(t, err)
		if got, want := s.deleted(), sorted(strings.Fields(c.deleted)); got != want {
			t.Errorf("%s: retention deletes %q, want %q", c.name, got, want)
		}
	}
}

// The archive has only bases here, so each base but the newest stays for as long as its own moment is kept.
func TestRetentionLeavesOutTheLongestLeapThatEndsWithinIt(t *testing.T) {
	const day = 24 * 60 * 60 * 1000
	for _, c := range []struct {
		name           string
		bases          []int64 // These times and now count from the first base.
		now, retention int64
		deleted        int // how many of the oldest bases
	}{
		{"a day", []int64{0, day}, day + 10, 100, 0},
		{"less than a day", []int64{0, day - 1}, day + 10, 100, 1},
		{"a leap that ends now", []int64{0, 10}, day + 10, 100, 0},
		{"a leap that ends later", []int64{0, 200, day + 210}, 210, 100, 1},
		{"the retention has almost passed since", []int64{0, day}, day + 99, 100, 0},
		{"the retention has passed since", []int64{0, day}, day + 100, 100, 1},
		{"a long leap and a short one", []int64{0, 100, 2*day + 100, 3*day + 100}, 3*day + 110, day + 100, 1},
	} {
		var labels []string
		for _, at := range c.bases {
			labels = append(labels, fmt.Sprintf("a:%d", afterJump+at))
		}
		s := newShelf(t, strings.Join(labels, " "))
		shard := s.list()
		p := s.policy(shard, 0)
		p.Now, p.Retention = pointAt(afterJump).Time+c.now, time.Duration(c.retention)*time.Millisecond
		_, err := archive.Tidy(t.Context(), archive.Reader{Store: s.store}, shard, p)
		testenv.Must(t, err)
		if got, want := s.deleted(), sorted(labels[:c.deleted]); got != want {
			t.Errorf("%s: retention deletes %q, want %q", c.name, got, want)
		}
	}
}

// The times from before a correction are wrong, so they must decide nothing.
func TestRetentionOfAnEarlierTimelineCountsFromTheCorrection(t *testing.T) {
	const (
		behind    = "a:10 a:11-20 a:20"
		ahead     = "a:2000 a:2001-2010"
		corrected = " b*500 b:510"
	)
	for _, c := range []struct {
		name, objects string
		from          int64
		deleted       string
	}{
		{"times that were behind, within the retention", behind + corrected, 500, ""},
		{"times that were behind, after it", behind + corrected, 501, behind},
		{"times that were ahead, within the retention", ahead + corrected, 500, ""},
		{"times that were ahead, after it", ahead + corrected, 501, ahead},
		{"another writer has begun since", behind + corrected + " c*600 c:610", 501, behind},
		{"an upload in progress, which only wrong times have passed", ahead + corrected + " b:520…", 500, ""},
	} {
		s := newShelf(t, c.objects)
		_, err := s.tidy(c.from, 0)
		testenv.Must(t, err)
		if got, want := s.deleted(), sorted(strings.Fields(c.deleted)); got != want {
			t.Errorf("%s: retention deletes %q, want %q", c.name, got, want)
		}
	}
}

func TestTidyReadsAMergeBeforeItDeletesTheParts(t *testing.T) {
	for _, c := range []struct{ read, want error }{{objstore.ErrNotFound, nil}, {io.ErrClosedPipe, io.ErrClosedPipe}, {}} {
		s := newShelf(t, "a:10 a:11-20 a:21-30 a:11-30")
		s.store.Edit(s.names["a:11-30"], func(b []byte) []byte { return b[:len(b)-1] })
		s.fail(s3test.Get, c.read)
		if _, err := s.tidy(0, 0); !errors.Is(err, c.want) || s.deleted() != "" {
			t.Errorf("%q are deleted for a merge that cannot be read (%v): %v", s.deleted(), c.read, err)
		}
	}
}

func (s *shelf) fail(failing s3test.Op, err error) {
	s.store.SetFault(func(_ context.Context, op s3test.Op, _ string) error {
		if op == failing {
			return err
		}
		return nil
	})
}

func TestTidyMergesWithinAWindowThatIsOver(t *testing.T) {
	for _, c := range []struct {
		objects string
		from    int64
		window  time.Duration
		added   string
	}{
		{"a:11-20 a:21-30 a:31-99 a:100-101", 0, 100, "a:11-99"},
		{"a:11-20 a:21-30 b:41-50 b:51-60", 0, 1, "a:11-30 b:41-60"},
		{"a:11-20 a:22-30", 0, 100, ""},
		{"a:11-20 b:21-30", 0, 100, ""},
		{"a:11-20 a:21-30! a:31-40", 0, 100, ""},
		{"a:901-902 a:903-904", 0, 100, "a:901-904"},
		{"a:901-902 a:903-904", 0, 300, ""},
		{"a:248-249 a:250-251", 0, 10, "a:248-251"},
		{"a:198-199 a:200-201", 200, 10, ""},
	} {
		s := newShelf(t, c.objects)
		changed, err := s.tidy(c.from, c.window*time.Millisecond)
		if got := s.added(); err != nil || got != c.added || changed != (got != "") || s.deleted() != "" {
			t.Errorf("%+v: adds %q and deletes %q: %t, %v", c, got, s.deleted(), changed, err)
		}
	}
}

func TestTidySpreadsNoDamage(t *testing.T) {
	for name, spoil := range map[string]func(*shelf){
		"a segment that is cut short": func(s *shelf) {
			s.store.Edit(s.names["a:21-30"], func(b []byte) []byte { return b[:len(b)-1] })
		},
		"a segment of another history": func(s *shelf) { s.putSegment(archive.Point{Index: 20, Time: 20}, 30) },
	} {
		s := newShelf(t, "a:11-20 a:21-30")
		spoil(s)
		if _, err := s.tidy(0, time.Second); err != nil || s.added() != "" || len(s.damage) != 1 {
			t.Errorf("%s is merged into %q, and the damage is %v: %v", name, s.added(), s.damage, err)
		}
	}
}

func TestTidyReportsWhatTheStoreRefuses(t *testing.T) {
	for _, c := range []struct {
		objects string
		op      s3test.Op
		notes   []archive.Note
		want    error
	}{
		{"a:10", s3test.Delete, []archive.Note{archive.Probe(1)}, archive.ErrRemove},
		{"a:10 a:20", s3test.Delete, nil, archive.ErrRemove},
		{"a:11-20 a:11-30", s3test.Delete, nil, archive.ErrRemove},
		{"a:11-20 a:21-30", s3test.Get, nil, io.ErrClosedPipe},
		{"a:11-20 a:21-30", s3test.Put, []archive.Note{archive.Probe(1)}, io.ErrClosedPipe},
		{"a:11-20", s3test.Get, nil, nil},
	} {
		s := newShelf(t, c.objects)
		for _, note := range c.notes {
			testenv.Must(t, archive.PutNote(t.Context(), s.store, clusterID, note))
		}
		s.fail(c.op, io.ErrClosedPipe)
		if _, err := s.tidy(900, time.Second); !errors.Is(err, c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestTidyLimitsTheSizeOfAMerge(t *testing.T) {
	for extra, want := range []bool{true, false} {
		s := newShelf(t, "a:11-20 a:21-30")
		shard := s.list()
		segments := shard.Runs[0].Segments
		segments[0].Bytes = 16<<20 - segments[1].Bytes + int64(extra)
		p := s.policy(shard, 0)
		p.Window = time.Second
		if changed, err := archive.Tidy(t.Context(), archive.Reader{Store: s.store}, shard, p); changed != want {
			t.Errorf("%d bytes over the limit: a merge is tried: %t, %v", extra, changed, err)
		}
	}
}
