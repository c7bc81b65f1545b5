package series

import (
	"math"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/labels"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// answerGroups implements GROUPBY.
func (m *multiRange) answerGroups(rd *reading, c *command.Call) {
	if rd.tx.Logged() && !rd.tx.HasLevel(release.LevelSeriesBatches) {
		m.answerGroupsUnfolded(rd, c)
		return
	}
	x := reduction{multiRange: m, rd: rd, heads: map[string]int{}}
	rd.reduces = true
	if shards := rd.tx.Searches; shards == nil || shards.Share == nil || shards.Format >= seriesinfo.ShareFormatCells {
		rd.afterRow = x.foldIfDue
	}
	if rows, ok := m.gatherMembers(rd, c, x.read); ok {
		x.fold(rows)
		m.replyGroups(rd, m.group(rd, rows, x.results))
	}
}

// answerGroupsUnfolded holds the samples of all series at once. Below release.LevelSeriesBatches, an entry must be
// charged for that.
func (m *multiRange) answerGroupsUnfolded(rd *reading, c *command.Call) {
	each := m.query
	if each.order == samples.Descending {
		each.order, each.count = samples.Ascending, math.MaxInt64
	}
	read := func(key []byte, s *Series) []samples.Sample { return rd.run(&each, key, s) }
	results := func(members []row) []samples.Sample { return reduce(m.reducer, rd.interleave(members)) }
	if rows, ok := m.gatherMembers(rd, c, read); ok {
		m.replyGroups(rd, m.group(rd, rows, results))
	}
}

// gatherMembers returns rows that have the label of their group, or none.
func (m *multiRange) gatherMembers(rd *reading, c *command.Call, read func([]byte, *Series) []samples.Sample) ([]row, bool) {
	return rd.gatherAll(c, m.filter, func(key string, s *Series) row {
		w := rd.newRow(key, s, shownLabels{})
		if value, found := s.labels.Get(m.groupBy); found {
			w.labels = labels.Set{{Name: m.groupBy, Value: value}}
			w.samples = read(store.UnsafeBytes(key), s)
		}
		return w
	})
}

func (m *multiRange) replyGroups(rd *reading, groups []row) {
	if rd.failed {
		return
	}
	rd.reply.Entries(len(groups))
	for _, g := range groups {
		m.beginGroup(g, rd.reply)
		replySamples(rd.tx, g.samples, rd.reply)
	}
}

// group reduces the rows that have the same label, and leaves out those that have none.
func (m *multiRange) group(rd *reading, rows []row, results func(members []row) []samples.Sample) (groups []row) {
	rows = slices.DeleteFunc(rows, func(w row) bool { return len(w.labels) == 0 })
	slices.SortStableFunc(rows, func(a, b row) int { return strings.Compare(a.labels[0].Value, b.labels[0].Value) })
	for len(rows) > 0 && !rd.failed {
		g := row{labels: rows[0].labels}
		for i := 0; i < len(rows) && rows[i].labels[0] == g.labels[0]; i++ {
			g.sources = append(g.sources, rows[i].key)
		}
		g.samples = results(rows[:len(g.sources)])
		if m.order == samples.Descending {
			slices.Reverse(g.samples)
		}
		g.samples = g.samples[:min(int64(len(g.samples)), m.count)]
		groups, rows = append(groups, g), rows[len(g.sources):]
	}
	return groups
}

// interleave takes the samples out of some rows, and orders them by time and then by row.
func (rd *reading) interleave(rows []row) (all []samples.Sample) {
	if len(rows) == 1 {
		all, rows[0].samples = rows[0].samples, nil
		return all
	}
	a, b := rd.interleave(rows[:len(rows)/2]), rd.interleave(rows[len(rows)/2:])
	n := len(a) + len(b)
	if !rd.afford(n, n*resultBytes) {
		return nil
	}
	defer rd.tx.Repay(n * resultBytes)
	all = make([]samples.Sample, 0, n)
	for len(a) > 0 && len(b) > 0 {
		if a[0].Time <= b[0].Time {
			all, a = append(all, a[0]), a[1:]
		} else {
			all, b = append(all, b[0]), b[1:]
		}
	}
	return append(append(all, a...), b...)
}

// reduce replaces the samples of each time by their aggregate. It leaves out NaN, which stands for an empty bucket.
func reduce(f bucket.Func, all []samples.Sample) []samples.Sample {
	results := all[:0]
	for len(all) > 0 {
		n, result := 1, samples.Sample{Time: all[0].Time}
		for n < len(all) && all[n].Time == result.Time {
			n++
		}
		result.Value = bucket.Partial{}.Add(f, slices.DeleteFunc(all[:n], isNaN)).Result(f)
		results, all = append(results, result), all[n:]
	}
	return results
}

func isNaN(s samples.Sample) bool { return math.IsNaN(s.Value) }

// beginGroup writes what precedes the samples of a group. RESP2 has its reducer and its sources as labels.
func (m *multiRange) beginGroup(g row, r command.Reply) {
	name := m.groupBy + "=" + g.labels[0].Value
	shown := m.shown.of(labels.Set{
		g.labels[0], {Name: "__reducer__", Value: m.reducer.String()}, {Name: "__source__", Value: strings.Join(g.sources, ",")},
	})
	if !command.IsRESP3(r) {
		beginRow(name, 2, r)
		replyLabels(shown, r)
		return
	}
	if m.shown.all {
		shown = g.labels
	}
	beginRow(name, 4, r)
	replyLabels(shown, r)
	replyList("reducers", []string{m.reducer.String()}, r)
	replyList("sources", g.sources, r)
}
