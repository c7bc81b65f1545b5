package countmin

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/structures/paged"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
)

// source is a sketch of CMS.MERGE. Its weight may be negative, as long as no sum is.
type source struct {
	*table
	weight int64
}

func merge(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, t, ok := sketch.Find[*table](tx, c.Args[1], errAbsent, r)
	if !ok {
		return
	}
	keys, weights, ok := parseMerge(c.Args[2:], r)
	if !ok {
		return
	}
	sources, ok := findSources(tx, t, keys, weights, r)
	steps := int64(len(keys)) * int64(t.width*t.depth/2+1)
	if !ok || !sketch.Afford(tx, steps, r) || !tx.Borrow(t.MemUsage(), r) || !tx.Overwrite(t.MemUsage(), r) {
		return
	}
	// The sum gets counters of its own, because the destination may be a source, and an overflow must leave it alone.
	sum := table{counters: paged.New(t.counters.Len())}
	if !sum.setToSum(sources) {
		r.Error("CMS: MERGE overflow")
		return
	}
	t = engine.Writable(tx, t, nil)
	t.total, t.counters, t.owner = sum.total, sum.counters, sum.owner
	sketch.Store(tx, c.Args[1], it, t, "cms.merge")
	r.Simple("OK")
}

// parseMerge parses "numkeys key... [WEIGHTS weight...]".
func parseMerge(args [][]byte, r command.Reply) (keys, weights [][]byte, ok bool) {
	n, ok := command.ParseInt(args[0])
	keys = args[1:]
	at := slices.IndexFunc(keys, func(w []byte) bool { return engine.IsOption(w, "weights") })
	if at >= 0 {
		keys, weights = keys[:at], keys[at+1:]
	}
	switch {
	case !ok:
		r.Error("CMS: invalid numkeys")
	case n <= 0:
		r.Error("CMS: Number of keys must be positive")
	case at < 0 && n != int64(len(keys)):
		r.Error("CMS: wrong number of keys")
	case at >= 0 && (n != int64(len(keys)) || len(weights) != len(keys)):
		r.Error("CMS: wrong number of keys/weights")
	default:
		return keys, weights, true
	}
	return nil, nil, false
}

func findSources(tx *engine.Tx, like *table, keys, weights [][]byte, r command.Reply) (sources []source, ok bool) {
	defer tx.AsRead()()
	for i, key := range keys {
		s := source{weight: 1}
		if len(weights) > 0 {
			if s.weight, ok = command.ParseInt(weights[i]); !ok {
				return nil, sketch.Refuse(r, "CMS: invalid weight value")
			}
		}
		if _, s.table, ok = sketch.Find[*table](tx, key, errAbsent, r); !ok {
			return nil, false
		}
		if s.width != like.width || s.depth != like.depth {
			return nil, sketch.Refuse(r, "CMS: width/depth is not equal")
		}
		sources = append(sources, s)
	}
	return sources, true
}

// setToSum fills an empty table. It reports false if a sum is negative or too large.
func (t *table) setToSum(sources []source) bool {
	var total int64
	for _, s := range sources {
		if !addProduct(&total, s.total, s.weight) {
			return false
		}
	}
	t.total = uint64(total)
	for at := 0; at < t.counters.Len(); at += paged.PageBytes {
		if !t.sumPage(at, sources) {
			return false
		}
	}
	return total >= 0
}

func (t *table) sumPage(at int, sources []source) bool {
	var sums [paged.PageBytes / counterBytes]int64
	n := len(t.counters.From(at)) / counterBytes
	for _, s := range sources {
		page := s.counters.From(at)
		for i := range n {
			if !addProduct(&sums[i], uint64(binary.LittleEndian.Uint32(page[i*counterBytes:])), s.weight) {
				return false
			}
		}
	}
	page := make([]byte, 0, paged.PageBytes)
	for _, sum := range sums[:n] {
		if sum < 0 || sum > math.MaxUint32 {
			return false
		}
		page = binary.LittleEndian.AppendUint32(page, uint32(sum))
	}
	return t.counters.Write(int64(at), page, &t.owner)
}

// addProduct adds count times weight to a sum, and reports whether both the product and the sum fit into an int64.
func addProduct(sum *int64, count uint64, weight int64) bool {
	before := *sum
	if weight >= 0 {
		high, product := bits.Mul64(count, uint64(weight))
		*sum += int64(product)
		return high == 0 && product <= math.MaxInt64 && *sum >= before
	}
	high, product := bits.Mul64(count, -uint64(weight))
	*sum -= int64(product)
	return high == 0 && product <= -math.MinInt64 && *sum <= before
}
