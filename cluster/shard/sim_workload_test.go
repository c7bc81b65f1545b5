package shard_test

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// workload runs concurrent clients on keys of its own in one quarter:
//   - registers, whose history must be linearizable;
//   - a list, to which commands, transactions and scripts push unique elements, and a counter of the last two;
//   - a counter that is incremented with WATCH;
//   - keys and hash fields that expire, and must then stay gone and have given one event.
type workload struct {
	s       *scene
	prefix  string
	history *simtest.History
	stop    atomic.Bool
	wg      sync.WaitGroup
	serial  atomic.Int64
	// lastStep is when a shard last took a step, in Unix nanoseconds.
	lastStep atomic.Int64

	mu     sync.Mutex
	pushes map[string]simtest.Write // by element
	swaps  map[command.Outcome]int
	// expired has the keys whose write with a deadline was acknowledged.
	expired []string
}

// registerOps is the number of operations after which a new register is used, since long histories are slow to check.
const registerOps = 100

func (s *scene) startWorkload(q, clients int, history *simtest.History) *workload {
	s.workloads++
	w := &workload{
		s: s, prefix: fmt.Sprint(quarterTags[q], s.workloads, ":"), history: history,
		pushes: map[string]simtest.Write{}, swaps: map[command.Outcome]int{},
	}
	s.OnClose(w.end)
	s.Watch(func(*simtest.Step) bool { w.lastStep.Store(time.Now().UnixNano()); return w.stop.Load() })
	for id := range clients {
		w.wg.Go((&worker{workload: w, slotClient: newSlotClient(s.Shards), id: id}).run)
	}
	return w
}

func (w *workload) end() {
	w.stop.Store(true)
	w.wg.Wait()
}

func (w *workload) register(serial int64) string {
	return fmt.Sprint(w.prefix, "register", serial/registerOps)
}

// worker is one client of a workload.
type worker struct {
	*workload
	*slotClient
	id int
	// expiring is the worker's key with a deadline, and misses counts the reads that found it gone.
	expiring string
	misses   int
}

// run works fast while the protocol takes steps, and slowly otherwise, which saves most of the simulation's time.
func (w *worker) run() {
	ops := []func(serial int64){w.set, w.read, w.read, w.push, w.push, w.push, w.swap, w.expire}
	for !w.stop.Load() {
		if time.Since(time.Unix(0, w.lastStep.Load())) < 30*time.Millisecond || w.s.Rand(40) == 0 {
			ops[w.s.Rand(len(ops))](w.serial.Add(1))
		}
		time.Sleep(w.s.Between(0, 8*time.Millisecond))
	}
}

func (w *worker) set(serial int64) {
	key, value, call := w.register(serial), fmt.Sprint(serial), w.history.Begin()
	if got := w.write("SET", key, value); got.Outcome != command.Refused {
		w.history.Wrote(w.id, key, value, call, got.Outcome == command.Unknown)
	}
}

func (w *worker) read(serial int64) {
	how := []simtest.Consistency{simtest.Strong, simtest.Lease, simtest.Follower}[serial%3]
	key, call := w.register(serial), w.history.Begin()
	if value, ok := w.get(how, key); ok {
		w.history.Read(w.id, key, value, call)
	}
}

const pushScript = `redis.call('INCR', KEYS[1]) return redis.call('RPUSH', KEYS[2], ARGV[1])`

func (w *worker) push(serial int64) {
	counter, list, element := w.prefix+"counter", w.prefix+"list", fmt.Sprint("counted", serial)
	var got simtest.Write
	switch serial % 3 {
	case 0:
		element = fmt.Sprint(serial)
		got = w.write("RPUSH", list, element)
	case 1:
		got = w.await(w.at.ProposeTxn(nil, simtest.Call("INCR", counter), simtest.Call("RPUSH", list, element)))
	default:
		got = w.write("EVAL", pushScript, "2", counter, list, element)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pushes[element] = got
}

func (w *worker) swap(int64) {
	key, node := w.prefix+"swapped", w.at.Node()
	if node == nil {
		return
	}
	watches := node.Machine().Watch(0, [][]byte{[]byte(key)}, 0)
	value, ok := w.get(simtest.Strong, key)
	if !ok {
		return
	}
	n, _ := strconv.Atoi(value)
	got := w.await(w.at.ProposeTxn(watches, simtest.Call("SET", key, strconv.Itoa(n+1))))
	if got.Outcome != command.Applied || got.Replies[0] == "*1" {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.swaps[got.Outcome]++
	}
}

func (w *worker) expire(serial int64) {
	if w.expiring == "" || w.misses == 3 {
		key := fmt.Sprint(w.prefix, "expiring", serial)
		if w.write("SET", key, "v", "PX", "20").Outcome == command.Applied {
			w.expiring, w.misses = key, 0
			w.awaitExpiry(key)
		}
		if key += "hash"; w.write("HSETEX", key, "PX", "20", "FIELDS", "1", "f", "v").Outcome == command.Applied {
			w.awaitExpiry(key)
		}
		return
	}
	if value, ok := w.get(simtest.Strong, w.expiring); ok && value == "" {
		w.misses++
	} else if ok && w.misses > 0 {
		w.s.Violation("%s had expired, and is back at %s", w.expiring, w.at.Host())
	}
}

func (w *workload) awaitExpiry(key string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.expired = append(w.expired, key)
}

func (w *workload) checkExpiries() {
	for _, key := range w.expired {
		n, ok := w.s.Expiries(key)
		// The owner's time may be behind that of the shard that set the deadline.
		for end := time.Now().Add(time.Minute); ok && n == 0 && time.Now().Before(end); n, ok = w.s.Expiries(key) {
			time.Sleep(100 * time.Millisecond)
		}
		if ok && n != 1 {
			w.s.Violation("the expiry of %s was announced %d times", key, n)
			return
		}
	}
}

// check stops the clients and compares the data with the outcomes of their writes.
func (w *workload) check() {
	w.s.T.Helper()
	w.end()
	w.s.operations += int(w.serial.Load())
	cl := newSlotClient(w.s.Shards)
	for serial := int64(0); serial <= w.serial.Load(); serial += registerOps {
		key, call := w.register(serial), w.history.Begin()
		w.history.Read(0, key, cl.must(0, "GET", key)[0][1:], call)
	}
	swapped, _ := strconv.Atoi(cl.must(0, "GET", w.prefix+"swapped")[0][1:])
	if sure, unsure := w.swaps[command.Applied], w.swaps[command.Unknown]; swapped < sure || swapped > sure+unsure {
		w.s.Violation("%s %d swaps were acknowledged, %d are unknown, and %d took place", w.prefix, sure, unsure, swapped)
	}
	// One script reads both, since a write with an unknown outcome may still arrive.
	const readBoth = `return {redis.call('GET', KEYS[1]), redis.call('LRANGE', KEYS[2], 0, -1)}`
	got := cl.must(0, "EVAL", readBoth, "2", w.prefix+"counter", w.prefix+"list")
	counter, _ := strconv.Atoi(got[1][1:])
	if counted := strings.Count(strings.Join(got, ""), "counted"); counter != counted {
		w.s.Violation("%s the counter is %d after %d transactions and scripts", w.prefix, counter, counted)
	}
	w.checkList(got[3:])
	w.checkExpiries()
}

// checkList requires each acknowledged element at the position in its reply, unknown ones at most once, and no others.
func (w *workload) checkList(list []string) {
	for i, element := range list {
		switch push, sent := w.pushes[element[1:]]; {
		case !sent || push.Outcome == command.Refused:
			w.s.Violation("%s element %s was refused, or is there twice", w.prefix, element)
		case push.Outcome == command.Applied && push.Replies[len(push.Replies)-1] != fmt.Sprint(":", i+1):
			w.s.Violation("%s element %s is at position %d, but its reply was %v", w.prefix, element, i+1, push.Replies)
		}
		delete(w.pushes, element[1:])
	}
	for element, push := range w.pushes {
		if push.Outcome == command.Applied {
			w.s.Violation("%s the acknowledged element %s is lost", w.prefix, element)
		}
	}
	w.s.T.Logf("%d operations, %d elements", w.serial.Load(), len(list))
}
