package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// queues is a workload of producers and blocking consumers on all nodes. Consumers vanish by disconnecting, or when
// their node crashes or is partitioned. Every pushed element must be delivered once or remain queued, unless a vanished
// consumer could have taken it. What is put back for such a consumer must not undo a DEL, a deadline or a move.
type queues struct {
	w      *workload
	serial atomic.Int64 // of elements
	mu     sync.Mutex
	made   map[string]*element
	lost   []lostWait
	// absent has, for each element, a DEL that followed its push.
	absent map[string]absence
	moved  []string // the elements that BLMOVE has returned
	// Each DEL first copies its queue to a receipt, so one of unknown outcome excuses just what it has removed. Its
	// receipt is then kept, while the others are used again. Both are by kind.
	keptReceipts, freeReceipts map[int][]string
	// putBacks has the elements that were handed back, each with the time of that. Only a DEL may keep one away.
	putBacks map[string]time.Time
	dels     map[int][]time.Time // when each DEL ended, by kind
}

// element records one push and its deliveries.
type element struct {
	kind         int
	text         string
	at           *simtest.Member
	began, ended time.Time // of the push
	outcome      command.Outcome
	index        uint64   // of the push
	taken        []string // a description of each delivery
}

func (e *element) String() string {
	at := ""
	if e.at != nil {
		at = " at " + e.at.ID
	}
	return fmt.Sprintf("%s of %s, pushed%s from %s to %s (outcome %d),", e.text, queueKinds[e.kind].key, at, simtest.SinceStart(e.began), simtest.SinceStart(e.ended), e.outcome)
}

// absence is the first DEL after which an element must be gone.
type absence struct {
	who   string
	ended time.Time
}

// lostWait is a blocking call whose client never saw the result.
type lostWait struct {
	kind int
	at   *simtest.Member
	gone time.Time
	// unknown is set if the call's outcome was unknown. Its entry may then still be on its way, ahead of later pushes.
	unknown bool
}

// goneWithin is how long a vanished client's call may still consume elements pushed on another node. It covers
// notifying the leader, or the leader detecting a dead node.
const goneWithin = 5 * time.Second

// queueKinds lists the commands that push to, block on and read each queue.
var queueKinds = []struct {
	key   string
	push  func(text string) []string
	waits [][]string
	look  string // reads the whole queue
}{
	{
		"jobs", func(text string) []string { return []string{"RPUSH", "jobs", text} },
		[][]string{{"BLPOP", "jobs", "0"}, {"BRPOP", "jobs", "0"}, {"BLMPOP", "0", "1", "jobs", "LEFT"}, {"BLMOVE", "jobs", "done", "LEFT", "LEFT", "0"}},
		"LRANGE",
	}, {
		"ranked", func(text string) []string { return []string{"ZADD", "ranked", "1", text} },
		[][]string{{"BZPOPMIN", "ranked", "0"}, {"BZPOPMAX", "ranked", "0"}, {"BZMPOP", "0", "1", "ranked", "MIN"}},
		"ZRANGE",
	},
}

// farDeadline is set with every push, so no queue may exist without it.
const farDeadline = "9000000000000"

func newQueues(w *workload) *queues {
	return &queues{
		w: w, made: map[string]*element{}, absent: map[string]absence{}, putBacks: map[string]time.Time{},
		keptReceipts: map[int][]string{}, freeReceipts: map[int][]string{}, dels: map[int][]time.Time{},
	}
}

func startQueues(w *workload, consumers int) *queues {
	q := newQueues(w)
	for c := range consumers {
		w.wg.Go(func() { q.consume(fmt.Sprint("consumer ", c)) })
	}
	w.wg.Go(q.produce)
	return q
}

func (q *queues) produce() {
	s := q.w.s
	for !q.w.stop.Load() {
		q.push(s.Rand(len(queueKinds)), q.w.member())
		time.Sleep(s.Between(0, 300*time.Millisecond))
	}
}

func (q *queues) push(kind int, m *simtest.Member) {
	e := &element{kind: kind, text: fmt.Sprintf("e%d", q.serial.Add(1)), at: m, began: time.Now()}
	push, expire := queueKinds[kind].push(e.text), []string{"PEXPIREAT", queueKinds[kind].key, farDeadline}
	got := m.ProposeTxn(nil, simtest.Call(push...), simtest.Call(expire...)).Wait()
	e.outcome, e.index, e.ended = got.Outcome, got.Index, time.Now()
	q.w.countOutcome(got)
	q.mu.Lock()
	defer q.mu.Unlock()
	if early := q.made[e.text]; early != nil { // it was delivered before the push returned
		e.taken = early.taken
	}
	q.made[e.text] = e
}

// consume blocks for elements, and sometimes times out or disconnects.
func (q *queues) consume(who string) {
	s := q.w.s
	for !q.w.stop.Load() {
		kind, m := s.Rand(len(queueKinds)), q.w.member()
		ways := queueKinds[kind].waits
		way := ways[s.Rand(len(ways))]
		began, call := time.Now(), m.ProposeBlocking(way...)
		if !call.CompletesWithin(s.Between(0, 2*time.Second)) {
			if s.Rand(2) == 0 {
				q.leave(kind, m, way, call)
				continue
			}
			call.Unblock(command.UnblockTimeout)
		}
		switch got := call.Wait(); got.Outcome {
		case command.Unknown:
			q.loseUnknown(kind, m)
		case command.Applied:
			q.take(fmt.Sprintf("%s by %s at %s from %s to %s", who, way[0], m.ID, simtest.SinceStart(began), simtest.SinceStart(time.Now())), got.Replies)
			q.present(who, began, got.Replies)
			q.noteMove(way, got.Replies)
		default: // refused
			time.Sleep(s.Between(0, 100*time.Millisecond))
		}
	}
}

// leave disconnects a blocked client just before or just after a push. What was popped for it is put back, as package
// resp does, while other clients look at the queue.
func (q *queues) leave(kind int, m *simtest.Member, way []string, call *simtest.Pending) {
	s := q.w.s
	if cluster.IsBlocked(call.Proposal()) && s.Rand(2) == 0 {
		call.Unblock(command.UnblockGone)
		q.lose(kind, m)
		q.push(kind, m) // the departed client must not consume this one
		return
	}
	q.w.wg.Go(func() {
		q.push(kind, q.w.member())
		time.Sleep(s.Between(0, 30*time.Millisecond))
		q.look(kind, q.w.member())
	})
	time.Sleep(s.Between(0, 5*time.Millisecond))
	call.Unblock(command.UnblockGone)
	got := call.Wait()
	switch texts := elementsOf(got.Replies); {
	case got.Outcome == command.Unknown:
		q.loseUnknown(kind, m)
	case len(texts) > 0 && way[0] != "BLMOVE":
		if !call.PutBack(5 * time.Second) {
			q.lose(kind, m)
		}
		q.mu.Lock()
		q.putBacks[texts[0]] = time.Now()
		q.mu.Unlock()
	default:
		q.take("a client that had left "+m.ID, got.Replies)
		q.noteMove(way, got.Replies)
	}
}

// look reads a queue's deadline from the state of any node, or reads and deletes the queue through the log.
func (q *queues) look(kind int, m *simtest.Member) {
	k := queueKinds[kind]
	began := time.Now()
	read := []string{k.look, k.key, "0", "-1"}
	if q.w.s.Rand(4) > 0 {
		if got, _ := m.Read(simtest.Stale, "PTTL", k.key); slices.Equal(got, []string{":-1"}) {
			q.w.s.Violation("%s has lost its deadline at %s", k.key, m.ID)
		}
		return
	}
	receipt := q.newReceipt(kind)
	got := m.ProposeTxn(nil, simtest.Call(read...), simtest.Call("COPY", k.key, receipt, "REPLACE"), simtest.Call("DEL", k.key)).Wait()
	if got.Outcome == command.Applied {
		q.present("DEL", began, got.Replies)
		q.take("DEL at "+m.ID, got.Replies)
		q.noteAbsent("DEL at "+m.ID, kind, got.Index-1, nil)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if got.Outcome != command.Refused {
		q.dels[kind] = append(q.dels[kind], time.Now())
	}
	if got.Outcome == command.Unknown {
		q.keptReceipts[kind] = append(q.keptReceipts[kind], receipt)
	} else {
		q.freeReceipts[kind] = append(q.freeReceipts[kind], receipt)
	}
}

func (q *queues) newReceipt(kind int) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	free := q.freeReceipts[kind]
	if len(free) == 0 {
		return fmt.Sprint("receipt:", q.serial.Add(1))
	}
	q.freeReceipts[kind] = free[1:]
	return free[0]
}

// deletedUnseen returns the elements in the kept receipts.
func (q *queues) deletedUnseen() (texts []string) {
	for kind, receipts := range q.keptReceipts {
		for _, receipt := range receipts {
			texts = append(texts, elementsOf(q.final(queueKinds[kind].look, receipt))...)
		}
	}
	return texts
}

func elementsOf(replies []string) (texts []string) {
	for _, r := range replies {
		if strings.HasPrefix(r, "$e") {
			texts = append(texts, r[1:])
		}
	}
	return texts
}

// noteAbsent records the elements that were pushed up to index, and that a read of a state at or after it lacks.
func (q *queues) noteAbsent(who string, kind int, index uint64, replies []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	found := elementsOf(replies)
	for text, e := range q.made {
		_, known := q.absent[text]
		if !known && e.kind == kind && e.outcome == command.Applied && e.index <= index && !slices.Contains(found, text) {
			q.absent[text] = absence{who, time.Now()}
		}
	}
}

// present checks that an operation does not find elements that were known to be gone before it began.
func (q *queues) present(who string, began time.Time, replies []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, text := range elementsOf(replies) {
		if a, gone := q.absent[text]; gone && a.ended.Before(began) {
			q.w.s.Violation("element %s came back for %s, after %s had found it gone", q.made[text], who, a.who)
		}
	}
}

func (q *queues) noteMove(way, replies []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if way[0] == "BLMOVE" {
		q.moved = append(q.moved, elementsOf(replies)...)
	}
}

// final reads a whole key once all clients have stopped.
func (q *queues) final(look, key string) []string {
	s := q.w.s
	s.MustWrite("DEL", "nothing") // a barrier for earlier entries
	got, err := s.WaitLeader().Read(simtest.Strong, look, key, "0", "-1")
	if err != nil {
		s.T.Fatalf("%s %s: %v", look, key, err)
	}
	return got
}

func (q *queues) lose(kind int, m *simtest.Member) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lost = append(q.lost, lostWait{kind: kind, at: m, gone: time.Now()})
}

func (q *queues) loseUnknown(kind int, m *simtest.Member) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lost = append(q.lost, lostWait{kind: kind, at: m, gone: time.Now(), unknown: true})
}

// take records the delivery of the element in a reply, if any.
func (q *queues) take(who string, replies []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, r := range replies {
		text, is := strings.CutPrefix(r, "$e")
		if !is {
			continue
		}
		e := q.made["e"+text]
		if e == nil {
			e = &element{text: "e" + text}
			q.made[e.text] = e
		}
		e.taken = append(e.taken, who)
	}
}

// check accounts for every element. All clients must have stopped.
func (q *queues) check() {
	s := q.w.s
	s.T.Helper()
	left := map[string]bool{}
	for _, kind := range queueKinds {
		got := q.final(kind.look, kind.key)
		q.present("the last read", time.Now(), got)
		for _, text := range elementsOf(got) {
			left[text] = true
		}
	}
	done := elementsOf(q.final("LRANGE", "done"))
	for _, text := range q.moved {
		if !slices.Contains(done, text) {
			s.Violation("element %s was moved, and is not in the destination", q.made[text])
		}
	}
	for _, text := range done {
		if left[text] {
			s.Violation("element %s is in the source and in the destination", q.made[text])
		}
	}
	deleted := q.deletedUnseen()
	var missing []*element
	for _, e := range q.made {
		switch {
		case len(e.taken) > 1:
			s.Violation("element %s was delivered to %q", e, e.taken)
		case len(e.taken) == 1 && left[e.text]:
			s.Violation("element %s was delivered to %s and is still there", e, e.taken[0])
		case e.outcome == command.Refused && (len(e.taken) > 0 || left[e.text]):
			s.Violation("element %s was refused, and there all the same", e)
		case q.mayHaveMetDel(e):
		case e.outcome == command.Applied && len(e.taken) == 0 && !left[e.text] && !slices.Contains(deleted, e.text):
			missing = append(missing, e)
		}
	}
	q.checkMissing(missing)
}

// mayHaveMetDel reports whether an element was handed back, and a DEL may have come between its pop and that.
func (q *queues) mayHaveMetDel(e *element) bool {
	handed, ok := q.putBacks[e.text]
	between := func(del time.Time) bool {
		return del.After(e.began.Add(-goneWithin)) && del.Before(handed.Add(2*goneWithin))
	}
	return ok && slices.ContainsFunc(q.dels[e.kind], between)
}

// checkMissing matches each missing element with a distinct vanished client that could have taken it.
func (q *queues) checkMissing(missing []*element) {
	slices.SortFunc(missing, func(a, b *element) int { return a.began.Compare(b.began) })
	holder := make([]*element, len(q.lost))
	for _, e := range missing {
		if !q.assign(e, holder, make([]bool, len(q.lost))) {
			q.w.s.Violation("element %s is gone, and no client has it that may have been there. Clients that had left: %s", e, q.departedBefore(e))
		}
	}
}

// departedBefore lists the clients that left in the minute before an element was pushed.
func (q *queues) departedBefore(e *element) string {
	var out []string
	for _, l := range q.lost {
		if since := e.began.Sub(l.gone); l.kind == e.kind && !l.mayHave(e) && since >= 0 && since < time.Minute {
			out = append(out, fmt.Sprintf("of %s at %s", l.at.ID, simtest.SinceStart(l.gone)))
		}
	}
	return strings.Join(out[max(0, len(out)-5):], "; ")
}

// assign finds an augmenting path for e in the bipartite matching (Kuhn's algorithm).
func (q *queues) assign(e *element, holder []*element, tried []bool) bool {
	for i, l := range q.lost {
		if tried[i] || !l.mayHave(e) {
			continue
		}
		tried[i] = true
		if holder[i] == nil || q.assign(holder[i], holder, tried) {
			holder[i] = e
			return true
		}
	}
	return false
}

// mayHave reports whether the call could have consumed e. Its own node knows at once that the client has left, and
// others within goneWithin. A call with an unknown outcome can be ended only after it has been applied.
func (l lostWait) mayHave(e *element) bool {
	until := l.gone
	if l.at != e.at || l.unknown {
		until = until.Add(goneWithin)
	}
	return l.kind == e.kind && !e.began.After(until)
}

func (q *queues) String() string {
	if q == nil {
		return "no queues"
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	taken := 0
	for _, e := range q.made {
		taken += len(e.taken)
	}
	return fmt.Sprintf("%d elements pushed, %d delivered, %d put back, %d clients vanished",
		len(q.made), taken, len(q.putBacks), len(q.lost))
}
