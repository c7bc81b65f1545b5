package nodesim

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/testkit/httpcall"
)

// An application runs behind a balancer: its producer sends numbered jobs and announces them, through the standalone
// port of one machine after the other, and in every second round through their HTTP APIs. Each machine has a worker
// that waits for jobs, and a listener that subscribes to the announcements and tracks the key with the number of the
// last one. They keep their connections for as long as they can.

// application is what the producer has done. world.mu guards it.
type application struct {
	jobs []*job
	// spared has the machines that must have given no error reply since sparedSince.
	spared      map[*machine]bool
	sparedSince time.Time
}

type job struct {
	// history is that of historyAt, or "" if it has changed meanwhile.
	history      string
	sent         time.Time
	acknowledged time.Time // zero unless the job was
	refused      bool
	taken        bool
}

const (
	producerPeriod = 900 * time.Millisecond
	// silenceMax is how long a node may keep a listener that it does not serve. It has to be stuck or cut off for five
	// seconds, and takes a moment to notice that.
	silenceMax = 12 * time.Second
)

// dialApplication connects to a machine that serves a history. The connection is nil if it does not.
func (w *world) dialApplication(m *machine, addr string) (_ *respclient.Conn, _ *cluster.Node, history string) {
	n := w.nodeOf(m)
	if n == nil || n.Machine().Slots() != nil || w.isSpare(m.shard) || w.newestWrite(m.shard) == nil {
		return nil, nil, ""
	}
	history = w.historyAt(m, n)
	if history == "" {
		return nil, nil, ""
	}
	c, answers := w.dialAt(m, addr)
	if c != nil && answers != n {
		_ = c.Close()
		return nil, nil, ""
	}
	return c, n, history
}

func (w *world) runProducer() {
	for i := 0; tick.Wait(w.ctx, producerPeriod); i++ {
		w.mu.Lock()
		m, round := w.machines[i%len(w.machines)], i/len(w.machines)
		w.mu.Unlock()
		w.running.Go(func() { w.produce(m, round) }) // A node that hangs must not stop the others' jobs.
	}
}

const produceScript = "redis.call('RPUSH', KEYS[1], ARGV[1]); redis.call('SET', KEYS[2], ARGV[1]); " +
	"return redis.call('PUBLISH', 'jobs', ARGV[1])"

func (w *world) produce(m *machine, round int) {
	c, n, history := w.dialApplication(m, m.standaloneAddr())
	if c == nil {
		return
	}
	defer c.Close()
	j := &job{sent: time.Now()}
	w.mu.Lock()
	number := len(w.application.jobs)
	w.application.jobs = append(w.application.jobs, j)
	w.mu.Unlock()
	reply, err := w.sendJob(m, c, round, history, strconv.Itoa(number))
	w.checkReply(m, j.sent, reply)
	if isUnknown(reply, err) || w.historyAt(m, n) != history {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	j.history = history
	j.refused = reply.IsError()
	if !j.refused {
		j.acknowledged = time.Now()
	} else if j.taken {
		w.violatef("applied though refused: a worker has job %d, which got %q", number, reply.Str)
	}
}

// sendJob uses the connection in every second round, and each kind of HTTP request in turn in the others.
func (w *world) sendJob(m *machine, c *respclient.Conn, round int, history, number string) (respclient.Value, error) {
	queue, last := "jobs:"+history, "last:"+history
	script := []string{"EVAL", produceScript, "2", queue, last, number}
	if round%2 == 0 {
		return c.Do(script...)
	}
	web := httpcall.Client{Addr: m.httpAPIAddr(), Token: w.login().token(), Timeout: patience, Dial: w.outside.Dial}
	defer web.Close()
	switch (round/2 + m.number) % 3 {
	case 0:
		return web.Do(script...)
	case 1:
		return web.Transaction([]string{"RPUSH", queue, number}, []string{"SET", last, number}, []string{"PUBLISH", "jobs", number})
	}
	replies, err := web.Pipeline([]string{"GET", last}, script, []string{"INCR", "pipelines"})
	if len(replies.Elems) == 3 {
		return replies.Elems[1], err
	}
	return replies, err
}

// runWorker takes jobs. Workers die of any error but LOADING.
func (w *world) runWorker(m *machine) {
	for tick.Wait(w.ctx, followerPeriod) {
		if c, n, history := w.dialApplication(m, m.standaloneAddr()); c != nil {
			w.work(m, n, c, history)
		}
	}
}

func (w *world) work(m *machine, n *cluster.Node, c *respclient.Conn, history string) {
	defer c.Close()
	for w.ctx.Err() == nil {
		reply, err := c.Do("BLPOP", "jobs:"+history, "5")
		switch words := reply.Strings(); {
		case err != nil, w.historyAt(m, n) != history:
			return
		case reply.IsError():
			w.checkWorkerError(m, n, reply.Str)
			return
		case len(words) == 2:
			w.takeJob(words[1])
		}
	}
}

func (w *world) checkWorkerError(m *machine, n *cluster.Node, text string) {
	// A shard that has restarted knows what it is before its replay has reached the entry that made it one.
	w.mu.Lock()
	sharded := slices.ContainsFunc(w.machines, func(other *machine) bool { return other.shard != m.shard })
	w.mu.Unlock()
	lockedOut := strings.HasPrefix(text, "NOAUTH") && w.login() == login{}
	servesAtAll := !sharded && !lockedOut && n.Machine().Slots() == nil && !n.Self().Witness
	if servesAtAll && !strings.HasPrefix(text, "LOADING") {
		w.violatef("a worker dies: BLPOP at %s gets %q", m, text)
	}
}

func (w *world) takeJob(text string) {
	number, err := strconv.Atoi(text)
	w.must(err)
	w.mu.Lock()
	defer w.mu.Unlock()
	switch j := w.application.jobs[number]; {
	case j.taken:
		w.violatef("applied twice: two workers have job %d", number)
	case j.refused:
		w.violatef("applied though refused: a worker has job %d", number)
	}
	w.application.jobs[number].taken = true
}

// runListener uses the two ports in turn, since both promise that an open connection has no gap.
func (w *world) runListener(m *machine) {
	ports := []string{m.standaloneAddr(), m.respAddr()}
	for i := m.number; tick.Wait(w.ctx, followerPeriod); i++ {
		if c, n, history := w.dialApplication(m, ports[i%len(ports)]); c != nil {
			(&subscription{w: w, m: m, n: n, history: history, heard: map[int]bool{}}).listen(c)
		}
	}
}

// subscription is one connection of a listener.
type subscription struct {
	w       *world
	m       *machine
	n       *cluster.Node
	history string
	// owedFrom is the first job that was sent after the confirmation.
	owedFrom int
	heard    map[int]bool
	// invalidated is when the key that each job sets was last invalidated.
	invalidated time.Time
}

func (s *subscription) listen(c *respclient.Conn) {
	defer c.Close()
	for _, args := range [][]string{{"HELLO", "3"}, {"CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "last:"}} {
		if _, err := respclient.Check(c.Do(args...)); err != nil {
			return
		}
	}
	if c.Send("SUBSCRIBE", "jobs") != nil {
		return
	}
	c.Timeout = 2 * time.Second
	for confirmed := false; s.w.ctx.Err() == nil; {
		push, err := respclient.Check(c.Receive())
		ended := err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
		if ended || s.w.nodeOf(s.m) != s.n || s.w.historyAt(s.m, s.n) != s.history {
			return
		}
		switch words := push.Strings(); {
		case slices.Contains(words, "subscribe"):
			confirmed = true
			s.w.mu.Lock()
			s.owedFrom = len(s.w.application.jobs)
			s.w.mu.Unlock()
		case slices.Contains(words, "invalidate"):
			s.invalidated = time.Now()
		case slices.Contains(words, "message"):
			s.hear(words[2])
		}
		if confirmed {
			s.expectHeard(time.Now().Add(-silenceMax), fmt.Sprint("in ", silenceMax))
		}
	}
}

func (s *subscription) hear(text string) {
	number, err := strconv.Atoi(text)
	s.w.must(err)
	if s.heard[number] {
		s.w.violatef("applied twice: the listener at %s has heard of job %d twice", s.m, number)
	}
	s.heard[number] = true
	s.w.mu.Lock()
	sent := s.w.application.jobs[number].sent
	s.w.mu.Unlock()
	s.expectHeard(sent, fmt.Sprint("before job ", number))
}

// expectHeard requires the jobs that were sent after the confirmation, and acknowledged before a moment.
func (s *subscription) expectHeard(before time.Time, when string) {
	s.w.mu.Lock()
	defer s.w.mu.Unlock()
	for i, j := range s.w.application.jobs[s.owedFrom:] {
		owed := j.history == s.history && !j.acknowledged.IsZero() && j.acknowledged.Before(before)
		switch number := s.owedFrom + i; {
		case !owed:
		case !s.heard[number]:
			s.w.violatef("a gap: the listener at %s is connected, but has not heard of job %d %s", s.m, number, when)
		case s.invalidated.Before(j.sent):
			s.w.violatef("a stale cache: the listener at %s is connected, but got no invalidation for job %d %s", s.m, number, when)
		}
	}
}

// checkReply requires that the death of one node, which the status has promised to tolerate, causes no error at the
// standalone ports of the others.
func (w *world) checkReply(m *machine, sent time.Time, reply respclient.Value) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if reply.IsError() && w.application.spared[m] && sent.After(w.application.sparedSince) {
		w.violatef("an error for one death: a write at %s gets %q", m, reply.Str)
	}
}

// expectNoErrors names the machines that checkReply applies to from now on.
func (w *world) expectNoErrors(machines ...*machine) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.application.sparedSince = time.Now()
	w.application.spared = map[*machine]bool{}
	for _, m := range machines {
		n := m.nodeLocked()
		w.application.spared[m] = n != nil && !n.Self().Witness && n.Lagging() == ""
	}
}
