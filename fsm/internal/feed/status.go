package feed

import (
	"github.com/redoubtdb/redoubt/fsm/internal/stream"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/changefeed"
)

// Status describes all feeds at a time in Unix milliseconds.
func (s *Set) Status(now int64) (all []changefeed.Status) {
	for _, f := range s.all() {
		all = append(all, s.status(f, now))
	}
	return all
}

func (s *Set) status(f *feed, now int64) changefeed.Status {
	st := s.stream(f)
	out := changefeed.Status{
		Name: f.Name, Records: int64(st.Size()), Bytes: f.size, MaxBytes: f.MaxBytes, Added: st.Added,
		Scanning: f.Scan != nil, Refusing: s.blockingGroup(f) != nil,
	}
	if st.Size() > 0 {
		const scale = 1 << 10
		out.HistoryMillis = age(st.First(), now) * min(f.MaxBytes*scale/f.size, 1<<24) / scale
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
	return out
}
