package tdigest

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/types/sketch"
	"github.com/redoubtdb/redoubt/fsm/store"
)

const compressionDefault = 100

// Each write computes a new digest beside the stored one, so that a call that fails changes nothing.

// save stores next in place of old, which is nil if the key is absent, and replies with OK.
func save(tx *engine.Tx, key []byte, it *store.Item, old *digest, next digest, event string, r command.Reply) {
	d := engine.Writable(tx, old, func(uint32) *digest { return new(digest) })
	next.Gen = tx.State.Gen
	*d = next
	sketch.Store(tx, key, it, d, event)
	r.Simple("OK")
}

func create(tx *engine.Tx, c *command.Call, r command.Reply) {
	if len(c.Args) != 2 && len(c.Args) != 4 {
		r.Error(command.ErrWrongArgs(c.Spec))
		return
	}
	it, _, ok := engine.Find[*digest](tx, c.Args[1], r)
	compression := compressionDefault
	switch options := c.Args[2:]; {
	case !ok:
	case it != nil:
		ok = sketch.Refuse(r, errPrefix+"key already exists")
	case len(options) == 0:
	case indexOf(options, "compression") < 0:
		ok = sketch.Refuse(r, errKeyword)
	default:
		compression, ok = parseCompression(options[1], r)
	}
	if ok {
		save(tx, c.Args[1], nil, nil, emptyDigest(compression), "tdigest.create", r)
	}
}

func indexOf(words [][]byte, option string) int {
	return slices.IndexFunc(words, func(w []byte) bool { return engine.IsOption(w, option) })
}

func parseCompression(arg []byte, r command.Reply) (int, bool) {
	switch n, ok := command.ParseInt(arg); {
	case !ok:
		r.Error(errPrefix + "error parsing compression parameter")
	case n <= 0:
		r.Error(errPrefix + "compression parameter needs to be a positive integer")
	case n > compressionMax:
		r.Error(errPrefix + "allocation failed: " + errTooLarge.Error())
	default:
		return int(n), true
	}
	return 0, false
}

func reset(tx *engine.Tx, c *command.Call, r command.Reply) {
	if it, d, ok := sketch.Find[*digest](tx, c.Args[1], errAbsent, r); ok {
		save(tx, c.Args[1], it, d, emptyDigest(d.compression), "tdigest.reset", r)
	}
}

func add(tx *engine.Tx, c *command.Call, r command.Reply) {
	it, d, ok := sketch.Find[*digest](tx, c.Args[1], errAbsent, r)
	if !ok {
		return
	}
	batch := make([]centroid, len(c.Args)-2)
	for i, arg := range c.Args[2:] {
		x, ok := sketch.ParseFloat(arg)
		if !ok {
			r.Error(errPrefix + "error parsing val parameter")
			return
		}
		if !isFinite(x) {
			r.Error(errPrefix + "val parameter needs to be a finite number")
			return
		}
		batch[i] = centroid{x, 1}
	}
	next := *d
	if next.affordAndAdd(tx, batch, r) {
		save(tx, c.Args[1], it, d, next, "tdigest.add", r)
	}
}

// affordAndAdd charges for adding centroids, and adds them.
func (d *digest) affordAndAdd(tx *engine.Tx, batch []centroid, r command.Reply) bool {
	if d.nodes()+len(batch) >= d.capacity() {
		sorted := min(len(batch), d.capacity())
		if !d.affordCompression(tx, int64(len(batch))*sortSteps, r) || !tx.Borrow(sorted*compressBytes, r) {
			return false
		}
	}
	return d.add(batch) || sketch.Refuse(r, errOverflow)
}

// merging has the arguments of TDIGEST.MERGE.
type merging struct {
	keys [][]byte
	// compression is 0 if it is not given. With override, the destination's own values are dropped.
	compression int
	override    bool
}

func (m *merging) parse(c *command.Call, r command.Reply) bool {
	n, ok := command.ParseInt(c.Args[2])
	switch {
	case !ok:
		return sketch.Refuse(r, errPrefix+"error parsing numkeys")
	case n <= 0:
		return sketch.Refuse(r, errPrefix+"numkeys needs to be a positive integer")
	case n > int64(len(c.Args)-3):
		return sketch.Refuse(r, command.ErrWrongArgs(c.Spec))
	}
	options := c.Args[3+n:]
	m.keys, m.override = c.Args[3:3+n], indexOf(options, "override") >= 0
	switch at := indexOf(options, "compression"); {
	case at < 0: // RedisBloom ignores unknown words beside a known one.
		return len(options) == 0 || m.override || sketch.Refuse(r, errKeyword)
	case at == len(options)-1:
		return sketch.Refuse(r, command.ErrWrongArgs(c.Spec))
	default:
		m.compression, ok = parseCompression(options[at+1], r)
		return ok
	}
}

// sources returns the digests whose values the destination gets, and settles the compression: that of a destination
// whose values stay, or else the highest of the sources.
func (m *merging) sources(tx *engine.Tx, destination *digest, r command.Reply) (all []*digest, ok bool) {
	defer tx.AsRead()()
	highest := 0
	for _, key := range m.keys {
		_, d, ok := sketch.Find[*digest](tx, key, errAbsent, r)
		if !ok {
			return nil, false
		}
		all, highest = append(all, d), max(highest, d.compression)
	}
	if destination != nil && !m.override {
		all, highest = slices.Insert(all, 0, destination), destination.compression
	}
	if m.compression == 0 {
		m.compression = highest
	}
	return all, true
}

func merge(tx *engine.Tx, c *command.Call, r command.Reply) {
	var m merging
	it, old, ok := engine.Find[*digest](tx, c.Args[1], r)
	if !ok || !m.parse(c, r) {
		return
	}
	sources, ok := m.sources(tx, old, r)
	if !ok {
		return
	}
	next := emptyDigest(m.compression)
	for _, source := range sources {
		if !next.affordAndMerge(tx, source, r) {
			return
		}
		if engine.Spent(tx, c) > sketch.StepsMax {
			r.Error(sketch.ErrWork)
			return
		}
	}
	if tx.Reserve(next.MemUsage(), r) {
		save(tx, c.Args[1], it, old, next, "tdigest.merge", r)
	}
}

// affordAndMerge charges for adding the centroids of another digest, and adds them. As in RedisBloom, both digests are
// compressed first.
func (d *digest) affordAndMerge(tx *engine.Tx, source *digest, r command.Reply) bool {
	// A centroid is sorted at most twice: in its own digest, and if it fills the buffer of this one.
	nodes := d.nodes() + source.nodes()
	if !sketch.Afford(tx, int64(nodes)*2*sortSteps, r) || !tx.Borrow(nodes*2*compressBytes, r) {
		return false
	}
	defer tx.Repay(nodes * 2 * compressBytes)
	d.compress()
	return d.add(source.compressed().merged) || sketch.Refuse(r, errOverflow)
}
