package workload

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	ttlMin = 200 * time.Millisecond
	ttlMax = 3 * time.Second
	ttlFar = 30 * 24 * time.Hour
	// The number of keys in each state that a client tracks.
	expiryLive    = 30
	expiryStay    = 40
	expiryGone    = 1000
	expiryGoneAsk = 20 // expired keys included in each read
)

// expiry sets and changes TTLs, and reads the keys on all nodes.
type expiry struct {
	*run
	clients []*expiryClient
}

// expiryClient is a client together with its keys.
type expiryClient struct {
	*client
	checker *check.Expiry
	mark    string
	made    int
	live    []string // keys that may expire at any time
	stay    []string // keys with a distant deadline or none
	gone    []string // the most recently expired keys
}

func newExpiry(r *run) Workload { return &expiry{run: r, clients: make([]*expiryClient, r.o.Clients)} }

// Run implements Workload.
func (w *expiry) Run(ctx context.Context) {
	w.drive(ctx, func(c *client) {
		mark := w.key(c.id) + ":mark"
		x := &expiryClient{client: c, checker: check.NewExpiry(c.id, w.o.ClockJumps), mark: mark}
		w.clients[c.id] = x
		for x.begin() {
			x.operate()
		}
	})
}

func (x *expiryClient) operate() {
	switch n := x.rng.IntN(20); {
	case n < 6:
		x.create()
	case n < 9:
		x.changeDeadline()
	case n < 11:
		x.writeMark()
	case n < 16:
		x.probe(true)
	default:
		x.probe(false)
	}
}

func wall() int64 { return time.Now().UnixNano() }

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

// create sets a new key, usually with a short TTL.
func (x *expiryClient) create() {
	if len(x.live) >= expiryLive {
		x.probe(true)
		x.dropDoubtful()
		return
	}
	x.made++
	key := x.key(x.id) + ":" + strconv.Itoa(x.made)
	value := strconv.Itoa(x.made)
	ttl := (ttlMin + time.Duration(x.rng.Int64N(int64(ttlMax-ttlMin)))).Truncate(time.Millisecond)
	stays := len(x.stay) < expiryStay && x.rng.IntN(4) == 0
	if stays {
		ttl = ttlFar
	}
	begin := wall()
	_, outcome, _ := x.write("SET", key, value, "PX", millis(ttl))
	x.checker.Set(key, value, outcome, begin+int64(ttl), wall()+int64(ttl))
	if stays && outcome == check.Acked {
		x.stay = append(x.stay, key)
	} else {
		x.live = append(x.live, key)
	}
}

// changeDeadline changes a key's deadline to a near one, a distant one or none.
func (x *expiryClient) changeDeadline() {
	if len(x.live) == 0 {
		return
	}
	i := x.rng.IntN(len(x.live))
	key := x.live[i]
	words, at := []string{"PERSIST", key}, check.NoDeadline
	soon := len(x.stay) >= expiryStay || x.rng.IntN(2) == 0
	switch {
	case soon:
		at = x.deadline(ttlMax)
		words = []string{"PEXPIREAT", key, strconv.FormatInt(at/int64(time.Millisecond), 10)}
	case x.rng.IntN(2) == 0:
		at = x.deadline(ttlFar)
		words = []string{"PEXPIREAT", key, strconv.FormatInt(at/int64(time.Millisecond), 10)}
	}
	v, outcome, _ := x.write(words...)
	x.checker.Move(key, outcome, v.Int == 1, at, at)
	if !soon && outcome == check.Acked && v.Int == 1 {
		x.live = slices.Delete(x.live, i, i+1)
		x.stay = append(x.stay, key)
	}
	x.retireExpired()
}

// deadline returns the wall clock time after in, truncated to milliseconds.
func (x *expiryClient) deadline(in time.Duration) int64 {
	return (wall() + int64(in)) / int64(time.Millisecond) * int64(time.Millisecond)
}

// writeMark writes the next mark.
func (x *expiryClient) writeMark() {
	x.write("SET", x.mark, strconv.FormatInt(x.checker.Mark(), 10))
}

// probe reads the mark, the unexpired keys and a sample of the expired ones, on the leader or on any node.
func (x *expiryClient) probe(leading bool) {
	keys := slices.Concat(x.live, x.stay)
	for range min(len(x.gone), expiryGoneAsk) {
		keys = append(keys, x.gone[x.rng.IntN(len(x.gone))])
	}
	p := check.Probe{Node: x.addr, Linearizable: leading && !x.o.StaleReads, Keys: keys}
	words := append([]string{"MGET", x.mark}, keys...)
	var v respclient.Value
	var ok bool
	p.Wall.Call = wall()
	if leading {
		v, _, ok = x.query(words...)
	} else {
		v, _, p.Node, ok = x.queryAnywhere(words...)
	}
	p.Wall.Return = wall()
	if ok {
		x.checkRead(p, v.Elems)
		x.retireExpired()
	}
}

func (x *expiryClient) checkRead(p check.Probe, values []respclient.Value) {
	p.Mark, _ = strconv.ParseInt(values[0].Str, 10, 64) // 0 if absent
	for _, v := range values[1:] {
		p.Values = append(p.Values, v.Str)
	}
	x.checker.Read(p)
}

// retireExpired moves expired keys from live to gone, and forgets the oldest of those.
func (x *expiryClient) retireExpired() {
	x.live = slices.DeleteFunc(x.live, func(key string) bool {
		if !x.checker.Gone(key) {
			return false
		}
		x.gone = append(x.gone, key)
		return true
	})
	if n := len(x.gone) - expiryGone; n > 0 {
		for _, key := range x.gone[:n] {
			x.checker.Forget(key)
		}
		x.gone = slices.Delete(x.gone, 0, n)
	}
}

// dropDoubtful forgets keys that may never appear or never expire, since they would fill live forever.
func (x *expiryClient) dropDoubtful() {
	x.live = slices.DeleteFunc(x.live, func(key string) bool {
		if !x.checker.Doubtful(key) {
			return false
		}
		x.checker.Forget(key)
		return true
	})
}

// Final implements Workload.
func (w *expiry) Final(ctx context.Context) error {
	for _, x := range w.clients {
		if x == nil {
			continue
		}
		// The last mark follows all operations, so a node that has it must reflect all of them.
		if err := w.writeUntilAcked(ctx, "SET", x.mark, strconv.FormatInt(x.checker.Mark(), 10)); err != nil {
			return err
		}
		keys := slices.Concat(x.stay, x.gone, x.live)
		p := check.Probe{Wall: check.Span{Call: wall()}}
		err := w.readOnAllNodes(ctx, append([]string{x.mark}, keys...), func(node string, from int, values []respclient.Value) {
			if from == 0 {
				p.Mark, _ = strconv.ParseInt(values[0].Str, 10, 64)
				values = values[1:]
				from = 1
			}
			p.Node, p.Keys, p.Values = node, keys[from-1:from-1+len(values)], nil
			for _, v := range values {
				p.Values = append(p.Values, v.Str)
			}
			p.Wall.Return = wall()
			x.checker.Read(p)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// Check implements Workload.
func (w *expiry) Check() Report {
	out := w.result()
	for _, x := range w.clients {
		if x != nil {
			out.Violations = append(out.Violations, x.checker.Violations()...)
		}
	}
	return out
}
