package nodesim

import (
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func (w *world) processOf(m *machine) *process {
	w.mu.Lock()
	defer w.mu.Unlock()
	return m.process
}

// cutPowerInWrite ends a majority while they append entries that they have not synced. They return without the third
// node, so a write that was acknowledged too early is lost.
func (w *world) cutPowerInWrite(m *machine) {
	all, victims := w.machinesOn(m.shard), []*machine{m, without(m.shard.main, m)[1]}
	for _, victim := range victims {
		if p := w.processOf(victim); p != nil {
			p.losesPower.Store(true)
		}
	}
	time.Sleep(2 * clientPeriod)
	w.kill(all...)
	w.start(victims...)
	time.Sleep(restartDelay)
	w.start(all...)
}

// tear kills the process, and lets only the first half of the entries reach its disk. The caller holds locks.
func (l watchedLog) tear(entries []*raft.Log) error {
	l.p.host.die()
	kept := len(entries) / 2
	l.w.notef("%s loses power, and with it the entries from %d on", l.m, entries[kept].Index)
	if kept > 0 {
		_ = l.LogStore.StoreLogs(entries[:kept]) // They may be lost as well.
	}
	l.w.running.Go(func() { l.w.bury(l.m, l.p, errKilled) })
	return errKilled
}

// freeze is SIGSTOP as the others see it: the node's connections stay open, and all that was on its way arrives late
// and at once. Goroutines cannot be stopped, so the node's own timers go on.
func (w *world) freeze(m *machine) {
	p := w.processOf(m)
	if p == nil {
		return
	}
	length := []time.Duration{300 * time.Millisecond, 2 * time.Second, silenceMax / 2}[w.random.IntN(3)]
	w.provokeProxied()
	w.freezeFor(p, length)
	time.Sleep(length)
}

func (w *world) freezeFor(p *process, length time.Duration) {
	w.board.mu.Lock()
	p.host.frozenUntil = time.Now().Add(length)
	w.board.mu.Unlock()
	w.notef("%s is frozen for %v", p.host.machine, length)
}

// readSlowly sends a pipeline with large replies, and does not read them for a while. That must hold up no other
// client, and the replies must then come whole and in order.
func (w *world) readSlowly(m *machine) {
	const rounds, stall = 32, 5 * time.Second
	nc, err := w.outside.Dial(w.ctx, m.standaloneAddr())
	if err != nil {
		return
	}
	defer nc.Close()
	c, err := w.login().at(respclient.NewConn(nc), nil)
	if err != nil {
		return
	}
	w.board.mu.Lock()
	nc.(*conn).window = 1
	w.board.mu.Unlock()
	padding := strings.Repeat("x", 16<<10)
	for i := range rounds {
		_ = c.Send("SET", "slow", strconv.Itoa(i)) // A failure shows in the replies.
		_ = c.Send("ECHO", strconv.Itoa(i)+padding)
	}
	time.Sleep(stall)
	if w.undisturbed && time.Since(w.newestWrite(m.shard).at) > stall/2 {
		w.violatef("a slow reader stops the others: nothing was written while one stalled at %s", m)
	}
	for i := range 2 * rounds {
		reply, err := c.Receive()
		if err != nil {
			return
		}
		if i%2 == 1 && !reply.IsError() && reply.Str != strconv.Itoa(i/2)+padding {
			w.violatef("a wrong reply: number %d of a slow reader at %s is %.20q", i, m, reply.Str)
		}
	}
	w.notef("the slow reader has all its replies")
}
