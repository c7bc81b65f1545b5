package shardadmin

import (
	"cmp"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
)

// layout has the slots of each shard. The sets do not overlap. Planning turns one layout into another, without I/O.
type layout []slots.Set

// usage has the size of every slot.
type usage [slots.Count]slots.Usage

func (u *usage) sum(set slots.Set) (keys, bytes int64) {
	for slot := range set.Slots() {
		keys, bytes = keys+u[slot].Keys, bytes+u[slot].Bytes
	}
	return keys, bytes
}

// split cuts a set into consecutive parts of at most bytesMax. Only a part with a single non-empty slot can be larger.
func (u *usage) split(set slots.Set, bytesMax int64) []slots.Set {
	parts, bytes := make([]slots.Set, 1), int64(0)
	for slot := range set.Slots() {
		if b := u[slot].Bytes; b > 0 && bytes > 0 && bytes+b > bytesMax {
			parts, bytes = append(parts, slots.Set{}), 0
		}
		parts[len(parts)-1].Add(slot)
		bytes += u[slot].Bytes
	}
	return parts
}

// assign gives a set of slots to one shard.
func (l layout) assign(set slots.Set, to int) layout {
	next := make(layout, len(l))
	for i := range l {
		next[i] = l[i].Minus(set)
	}
	next[to] = next[to].Union(set)
	return next
}

func (l layout) counts() []int {
	counts := make([]int, len(l))
	for i := range l {
		counts[i] = l[i].Len()
	}
	return counts
}

// evenSlots gives all shards the same number of slots, give or take one, and moves as few as possible.
func (l layout) evenSlots() layout {
	counts := l.counts()
	for {
		most, fewest := slices.Max(counts), slices.Min(counts)
		if most-fewest <= 1 {
			return l.withCounts(counts)
		}
		counts[slices.Index(counts, most)]--
		counts[slices.Index(counts, fewest)]++
	}
}

// without gives the slots of one shard to those that have the fewest. No other slot moves.
func (l layout) without(shard int) layout {
	counts := slices.Delete(l.counts(), shard, shard+1)
	for range l[shard].Len() {
		counts[slices.Index(counts, slices.Min(counts))]++
	}
	return l.withCounts(slices.Insert(counts, shard, 0))
}

func (l layout) withCounts(counts []int) layout {
	b := balancer{layout: slices.Clone(l), weight: func(int) int64 { return 1 }}
	for i := range l {
		b.excess = append(b.excess, int64(l[i].Len()-counts[i]))
	}
	return b.run()
}

// memoryTolerancePercent is the difference between shards that is not worth a move. Without it, a rebalance of a live
// cluster would never find the work done.
const memoryTolerancePercent = 2

// evenMemory gives all shards about the same amount of data.
func (l layout) evenMemory(u *usage) layout {
	_, total := u.sum(slots.All())
	if total == 0 {
		return l.evenSlots()
	}
	// A slot that exceeds the average fills a shard by itself, which leaves less for each of the others.
	sharing := int64(len(l))
	for _, s := range slices.SortedFunc(slices.Values(u[:]), func(a, b slots.Usage) int { return cmp.Compare(b.Bytes, a.Bytes) }) {
		if s.Bytes > total/sharing {
			total, sharing = total-s.Bytes, sharing-1
		}
	}
	goal := total/sharing + 1
	b := balancer{layout: slices.Clone(l), weight: func(slot int) int64 { return u[slot].Bytes }, tolerance: goal * memoryTolerancePercent / 100}
	for i := range l {
		_, bytes := u.sum(l[i])
		b.excess = append(b.excess, bytes-goal)
	}
	return b.run()
}

// balancer passes slots from shards that are above their goal to those below it. Every step lowers the sum of the
// squared excesses, so it ends.
type balancer struct {
	layout    layout
	excess    []int64 // each shard's weight minus its goal
	weight    func(slot int) int64
	tolerance int64
}

// run overshoots a goal only when nothing else helps, so that a large slot stays where it is if possible.
func (b *balancer) run() layout {
	for {
		if !b.pass(false) && !b.pass(true) {
			return b.layout
		}
	}
}

func (b *balancer) pass(overshoot bool) (moved bool) {
	before := slices.Clone(b.excess)
	// Ranges are cut from their ends, so going backward keeps the shards in the order of their slots.
	for from := range slices.Backward(before) {
		for to := range slices.Backward(before) {
			if before[from] > 0 && before[to] < 0 && b.wanted(from, to) > 0 && b.excess[from]-b.excess[to] > b.tolerance {
				moved = b.give(from, to, overshoot) || moved
			}
		}
	}
	return moved
}

// wanted returns the weight that can pass between two shards before one of them reaches its goal.
func (b *balancer) wanted(from, to int) int64 { return min(b.excess[from], -b.excess[to]) }

func (b *balancer) give(from, to int, overshoot bool) (moved bool) {
	var given, run slots.Set // Empty slots move only together with the next one that has keys.
	for _, slot := range givingOrder(b.layout[from], b.layout[to]) {
		wanted, w, gap := b.wanted(from, to), b.weight(slot), b.excess[from]-b.excess[to]
		if wanted <= 0 {
			break
		}
		run.Add(slot)
		if w == 0 {
			continue
		}
		if w < gap && w <= wanted+b.tolerance || overshoot && w+b.tolerance < gap {
			given = given.Union(run)
			b.excess[from] -= w
			b.excess[to] += w
		}
		run = slots.Set{}
	}
	b.layout[from], b.layout[to] = b.layout[from].Minus(given), b.layout[to].Union(given)
	return !given.Empty()
}

// givingOrder orders the slots of from so that giving away any number of the first ones leaves few ranges. Ranges that
// border on to come first, starting at that border, and then the others from the shortest to the longest.
func givingOrder(from, to slots.Set) []int {
	var bordering, others [][]int
	for first, last := range from.Ranges() {
		run := slices.Collect(slots.Range(first, last).Slots())
		follows, precedes := first > 0 && to.Has(first-1), last+1 < slots.Count && to.Has(last+1)
		if !follows {
			slices.Reverse(run)
		}
		if follows || precedes {
			bordering = append(bordering, run)
		} else {
			others = append(others, run)
		}
	}
	slices.SortStableFunc(others, func(a, b []int) int { return len(a) - len(b) })
	return slices.Concat(append(bordering, others...)...)
}
