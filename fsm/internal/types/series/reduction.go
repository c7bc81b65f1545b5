package series

import (
	"maps"
	"math"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/internal/types/series/bucket"
	"github.com/redoubtdb/redoubt/fsm/internal/types/series/samples"
)

// cell is the aggregate so far of the samples that a group has at one time.
type cell struct {
	time int64
	bucket.Partial
}

const (
	cellBytes = 32
	// foldSamplesMin is how many samples a reduction may always hold. A shard that has fewer sends the samples
	// themselves, so that sums are rounded just as without shards.
	foldSamplesMin = 1 << 15
)

// reduction folds the samples of rows into the cells of their groups while the rows are being read. So GROUPBY holds a
// few times its reply, however many series there are.
type reduction struct {
	*multiRange
	rd *reading
	// heads has the index of each group's first row, which keeps its cells.
	heads map[string]int
	// The rows from unfolded on still have their samples, whose number is waiting. cells counts those of all groups.
	unfolded, waiting, cells int
}

// read returns the ascending samples of a series that the reply may need.
func (x *reduction) read(key []byte, s *Series) []samples.Sample {
	each := x.query
	if each.order == samples.Descending && each.aggregation.Func != 0 { // As in Redis, buckets are summed up forwards.
		each.order, each.count = samples.Ascending, math.MaxInt64
		x.rd.keepsLast = x.count
	}
	results := x.rd.run(&each, key, s)
	if each.order == samples.Descending {
		slices.Reverse(results)
	}
	x.waiting += len(results)
	return results
}

// foldIfDue waits for as many samples as there are cells, since a fold copies those.
func (x *reduction) foldIfDue(rows []row) {
	if x.waiting >= max(x.cells, foldSamplesMin) {
		x.fold(rows)
	}
}

// fold leaves no samples in the rows, and cells only in the first one of each group.
func (x *reduction) fold(rows []row) {
	members := map[int][]row{} // by their head
	for i := x.unfolded; i < len(rows); i++ {
		if len(rows[i].labels) == 0 {
			continue
		}
		head, found := x.heads[rows[i].labels[0].Value]
		if !found {
			head = i
			x.heads[rows[i].labels[0].Value] = i
		}
		members[head] = append(members[head], rows[i])
		rows[i].samples, rows[i].cells = nil, nil
	}
	x.unfolded, x.waiting = len(rows), 0
	for _, head := range slices.Sorted(maps.Keys(members)) {
		x.cells -= len(rows[head].cells)
		rows[head].cells = x.foldGroup(rows[head].cells, members[head])
		x.cells += len(rows[head].cells)
	}
}

func (x *reduction) foldGroup(cells []cell, members []row) []cell {
	borrowed := 0
	for i, w := range members {
		borrowed += cap(w.samples)*resultBytes + cap(w.cells)*cellBytes
		if len(w.cells) > 0 {
			cells = x.join(cells, w.cells)
			members[i].cells = nil
		}
	}
	defer x.rd.tx.Repay(borrowed)
	return x.add(cells, x.rd.interleave(members))
}

// add takes samples that are ordered by time. It leaves out NaN, which stands for an empty bucket.
func (x *reduction) add(cells []cell, all []samples.Sample) []cell {
	cells = x.widen(cells, len(all), func(i int) int64 { return all[i].Time })
	for i := range cells {
		n := 0
		for n < len(all) && all[n].Time == cells[i].time {
			n++
		}
		cells[i].Partial = cells[i].Add(x.reducer, slices.DeleteFunc(all[:n], isNaN))
		all = all[n:]
	}
	return x.cut(cells)
}

// join takes the cells of a shard.
func (x *reduction) join(cells, others []cell) []cell {
	cells = x.widen(cells, len(others), func(i int) int64 { return others[i].time })
	for i := 0; i < len(cells) && len(others) > 0; i++ {
		if cells[i].time == others[0].time {
			cells[i].Partial = cells[i].Join(x.reducer, others[0].Partial)
			others = others[1:]
		}
	}
	return x.cut(cells)
}

// widen adds an empty cell for each of n ordered times that has none.
func (x *reduction) widen(cells []cell, n int, timeAt func(int) int64) []cell {
	union := func(visit func(cell)) {
		rest, latest := cells, int64(-1)
		for i := range n {
			t := timeAt(i)
			for ; len(rest) > 0 && rest[0].time <= t; rest = rest[1:] {
				visit(rest[0])
				latest = rest[0].time
			}
			if latest < t {
				visit(cell{time: t})
				latest = t
			}
		}
		for _, c := range rest {
			visit(c)
		}
	}
	if !x.rd.afford(len(cells)+n, 0) {
		return nil
	}
	size := 0
	union(func(cell) { size++ })
	if size == len(cells) {
		return cells
	}
	wider := x.reallocate(cells, size)
	if !x.rd.failed {
		union(func(c cell) { wider = append(wider, c) })
	}
	return wider
}

// cut drops the cells that lie beyond COUNT. Further series only add times, so those can never be in the reply.
func (x *reduction) cut(cells []cell) []cell {
	if int64(len(cells)) <= x.count {
		return cells
	}
	kept := cells[:x.count]
	if x.order == samples.Descending {
		kept = cells[len(cells)-len(kept):]
	}
	fewer := x.reallocate(cells, len(kept))
	if x.rd.failed {
		return nil
	}
	return append(fewer, kept...)
}

// reallocate returns room for the cells that will take the place of some old ones, unless the read fails.
func (x *reduction) reallocate(old []cell, size int) []cell {
	if !x.rd.afford(size, size*cellBytes) {
		return nil
	}
	x.rd.tx.Repay(len(old) * cellBytes)
	return make([]cell, 0, size)
}

// results returns the ascending samples of a group whose rows are folded.
func (x *reduction) results(members []row) []samples.Sample {
	cells := members[0].cells
	members[0].cells = nil
	if !x.rd.afford(len(cells)*replySteps, len(cells)*resultBytes) {
		return nil
	}
	defer x.rd.tx.Repay(len(cells) * cellBytes)
	results := make([]samples.Sample, len(cells))
	for i, c := range cells {
		results[i] = samples.Sample{Time: c.time, Value: c.Result(x.reducer)}
	}
	return results
}
