package nodesim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/shardadmin"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// beginOutgrown has one cluster in service, and two empty ones that only the proxy's clients are going to use.
func (w *world) beginOutgrown() {
	first := w.addShard()
	for range 2 {
		s := w.addShard()
		w.set("bootstrap-expect", "3", s.main...)
		w.stopTheWorld(func() { s.spare = true })
		w.start(s.main...)
	}
	w.shards = w.shards[:1]
	w.beginAlike(first, chartSettings)
}

// reshard goes to three shards and back, under busy clients of the proxy. In between, the slot of their counter and
// queue goes from shard to shard. A leader dies during most steps.
func (w *world) reshard(m *machine) {
	if w.proxied == nil || w.nodeOf(m).Machine().FormerSlots() != nil { // A removed shard cannot be added again.
		return
	}
	defer w.suspendSteps()() // It has kills of its own.
	w.await(settleLimit, w.proxied.proxy.Load().Protected)
	defer w.proxied.keepBusy(w.random.Uint64())()
	var all []*shard
	for _, each := range w.machines {
		all = append(all, each.shard)
	}
	all = slices.Compact(all)
	o := &shardadmin.Operation{Admin: w.admin(m), Yes: true, Patience: 2 * settleLimit, UI: terminal.Discard()}
	w.underFire(all, "add-shard", func() (string, error) {
		return o.Add(w.ctx, []string{all[1].main[0].respAddr(), all[2].main[0].respAddr()}, "")
	})
	busy := strconv.Itoa(slots.Of([]byte(counterKey(w.proxied.history()))))
	for i := range 2 * len(all) {
		to := all[(i+1)%len(all)]
		set := []string{busy, "0-9000"}[i/len(all)]
		w.underFire([]*shard{all[i%len(all)], to}, "move-slots", func() (string, error) {
			return o.MoveSlots(w.ctx, set, to.main[0].respAddr())
		})
	}
	w.underFire(all, "rebalance", func() (string, error) { return o.Rebalance(w.ctx, shardadmin.BySlots) })
	for last := len(all) - 1; last > 0; last-- {
		w.underFire(all[:last+1], "remove-shard", func() (string, error) {
			return o.Remove(w.ctx, all[last].main[0].respAddr(), false)
		})
	}
	w.underFire(all[:1], "unshard", func() (string, error) { return o.Unshard(w.ctx) })
}

// underFire runs an operator's command until it succeeds, and meanwhile kills and restarts the leader of one shard.
func (w *world) underFire(among []*shard, name string, command func() (string, error)) {
	var operator sync.WaitGroup
	defer operator.Wait()
	operator.Go(func() {
		var err error
		if !w.await(settleLimit, func() bool { _, err = command(); return err == nil }) && w.undisturbed {
			w.violatef("%s fails: %v", name, err)
		}
		w.notef("%s has ended: %v", name, err)
	})
	time.Sleep(time.Duration(w.random.Int64N(int64(flightTimeMax << w.random.IntN(6)))))
	for _, m := range among[w.random.IntN(len(among))].main {
		if n := w.nodeOf(m); n != nil && n.Leading() {
			w.kill(m)
			time.Sleep(time.Second)
			w.start(m)
			w.await(settleLimit, func() bool { n := w.nodeOf(m); return n != nil && n.Lagging() == "" })
			return
		}
	}
}

// keepBusy hurries the clerk, and adds clients whose commands cover all shards. Until stop, none may get an error.
func (a *proxied) keepBusy(seed uint64) (stop func()) {
	ctx, cancel := context.WithCancel(a.w.ctx)
	random := rand.New(rand.NewPCG(seed, 5))
	a.flawless.Store(true)
	var clients sync.WaitGroup
	clients.Go(func() {
		for tick.Sleep(ctx, time.Duration(random.Int64N(int64(10*flightTimeMax)))) {
			select {
			case a.hurry <- struct{}{}:
			default:
			}
			if random.IntN(50) == 0 {
				a.host.breakConnections()
			}
		}
	})
	for i := range 3 {
		clients.Go(func() { a.runTeller(ctx, i) })
	}
	clients.Go(func() { a.runLibrarian(ctx) })
	return func() {
		cancel()
		clients.Wait()
		a.flawless.Store(false)
	}
}

// runTeller counts in several slots, without a pause while some are moving. So a release often meets one of its
// batches between the server's checks and the log, where no write may overtake the one that is refused.
func (a *proxied) runTeller(ctx context.Context, id int) {
	c := a.newConn()
	defer c.close()
	busy := counterKey(a.history())
	pipeline := [][]string{{"INCR", fmt.Sprint(busy, id)}, {"INCR", fmt.Sprint("{b}", id)}, {"INCR", fmt.Sprint("{a}", id)}}
	for round := int64(0); tick.Sleep(ctx, time.Duration(id+2)*delayMin); {
		if !a.w.slotsMove() {
			continue
		}
		round++
		for i, reply := range c.exchange(pipeline, func() {}) {
			if reply.Int != round {
				a.w.violatef("a wrong count while slots move: %s gives %q in round %d", pipeline[i], reply.Text(), round)
			}
		}
	}
}

// slotsMove reports whether a shard is receiving slots.
func (w *world) slotsMove() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		n := m.nodeLocked()
		if n == nil || !n.Leading() {
			return false
		}
		s := n.Machine().Slots()
		return s != nil && s.Import != nil && !s.Import.Owned()
	})
}

// runLibrarian fills a database of its own, lists it in all ways, and flushes it.
func (a *proxied) runLibrarian(ctx context.Context) {
	c := a.newConn()
	defer c.close()
	do := func(args ...string) respclient.Value {
		reply := c.exchange([][]string{{"SELECT", "1"}, args}, func() {})[1]
		// A pin ends with its leader, so a flush may have to say that it has missed a shard.
		if reply.IsError() && args[0] != "FLUSHDB" {
			a.w.violatef("an error behind the proxy while the shards change: %s gets %q", args[0], reply.Str)
		}
		return reply
	}
	for round := 0; tick.Sleep(ctx, 10*flightTimeMax); round++ {
		if flushed := do("FLUSHDB"); flushed.IsError() {
			a.w.notef("FLUSHDB: %s", flushed.Str)
			continue
		}
		var want, scanned []string
		for i := range 10 {
			want = append(want, fmt.Sprint("book:", round, ":", i))
			do("SET", want[i], "")
		}
		for page := do("SCAN", "0", "COUNT", "1"); len(page.Elems) == 2; page = do("SCAN", page.Elems[0].Str, "COUNT", "1") {
			scanned = append(scanned, page.Elems[1].Strings()...)
			if page.Elems[0].Str == "0" {
				break
			}
		}
		listed := do("KEYS", "*").Strings()
		slices.Sort(listed)
		slices.Sort(scanned)
		size := do("DBSIZE").Int
		if !slices.Equal(listed, want) || !slices.Equal(slices.Compact(scanned), want) || size != int64(len(want)) {
			a.w.violatef("wrong keys behind the proxy: SCAN %s, KEYS %s, DBSIZE %d", scanned, listed, size)
		}
	}
}
