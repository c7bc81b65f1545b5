package feed

import (
	"fmt"
	"hash/fnv"

	"github.com/redoubtdb/redoubt/fsm/internal/structures/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/base/text/splitargs"
)

const (
	// shownNameBytesMax is how much of a group's name is shown to operators. With it the status of the most
	// groups that there can be still fits into one message between nodes.
	shownNameBytesMax = 48
	// scanPatienceMillis is how far a group may be behind during a scan, which keeps even a fast one at half of MAXBYTES.
	scanPatienceMillis = 60_000
)

// Status describes all feeds to operators, at a time in Unix milliseconds. No logged command may reply with it, because
// what is printable depends on the release of Go.
func (s *Set) Status(now int64, level uint32, users Users) (all []changefeed.Status) {
	for _, f := range s.all() {
		status := s.status(f, now)
		for i, g := range status.Groups {
			status.Groups[i].Name = shownName(g.Name)
			status.Groups[i].Full = g.Full && level >= release.LevelFeedGroupBytes
		}
		status.Denied = s.denied.of(f, now, users)
		all = append(all, status)
	}
	return all
}

// shownName makes a name printable and short. Different names must stay different, since they are labels of metrics.
func shownName(name string) string {
	if len(name) > shownNameBytesMax {
		sum := fnv.New64a()
		sum.Write(store.UnsafeBytes(name))
		name = fmt.Sprintf("%s...%016x", name[:shownNameBytesMax], sum.Sum64())
	}
	return splitargs.Readable(name)
}

// Memory returns the bytes that are set aside for the feeds, and how many of those they hold.
func (s *Set) Memory() (reserved, held int64) {
	if s == nil {
		return 0, 0
	}
	return s.Bytes(), s.streams.Bytes
}

func (s *Set) status(f *feed, now int64) changefeed.Status {
	now += f.Clock.LeadMillis
	st := s.stream(f)
	out := changefeed.Status{
		Name: f.Name, Stream: f.kept.place.key, Records: int64(st.Size()), Bytes: f.kept.size, MaxBytes: f.MaxBytes, Added: st.Added,
		Scanning: f.Scan != nil, Refusing: s.blockingGroup(f) != nil,
		GroupBytes: int64(st.GroupBytes()), MaxGroupBytes: f.groupBytesMax(),
	}
	if st.Size() > 0 {
		const scale = 1 << 10
		out.HistoryMillis = age(st.First(), now) * min(f.MaxBytes*scale/f.kept.size, 1<<24) / scale
	}
	if f.MaxAge != 0 {
		out.HistoryMillis = min(out.HistoryMillis, f.MaxAge*1000)
	}
	for g := range st.Groups.Scan {
		out.Groups = append(out.Groups, f.groupStatus(st, g, now))
	}
	return out
}

func age(id stream.ID, now int64) int64 { return max(now-int64(id.Ms), 0) }

func (f *feed) groupStatus(st *store.Stream, g *store.Group, now int64) changefeed.GroupStatus {
	out := changefeed.GroupStatus{
		Name: g.Name, Pending: int64(g.Len()), BehindBytes: f.bytesAfter(st, position(g)), Gap: f.hasGap(g),
		Full: f.pendingRoom(st, g) == 0,
	}
	unread, known := st.Unread(g)
	if next, more := g.LastDelivered.Next(); !known && more { // It has been positioned, and has not read since.
		unread = int64(st.Log.Count(next, stream.Max, st.Size()))
	}
	out.Unread = unread
	if next, more := position(g).Next(); more {
		for oldest := range st.Log.Range(next, stream.Max) {
			out.BehindMillis = age(oldest.ID, now)
			break
		}
	}
	out.Slow = !out.Gap && f.isSlow(out)
	return out
}

func (f *feed) isSlow(g changefeed.GroupStatus) bool {
	switch {
	case f.MaxAge != 0 && g.BehindMillis > f.MaxAge*1000/2:
		return true
	case f.Scan != nil && g.BehindMillis <= scanPatienceMillis:
		return false
	}
	return g.BehindBytes > f.MaxBytes/2
}
