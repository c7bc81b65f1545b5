package relay

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Tests run in the order of their files. These take seconds, so this file's name comes last, and a run with -failfast
// stops at a failing script without waiting for them.

// fault is something that happens just before a node would run a command.
type fault struct {
	name   string
	at     func(w *trial) bool // reports whether it can happen now
	happen func(w *trial)
}

func anyCommand(*trial) bool { return true }
func logged(w *trial) bool   { return w.node.needsCluster() }
func settling(w *trial) bool { return w.node.input[0][0] == "SETTLE" }
func reading(w *trial) bool  { return logged(w) && w.node.input[0][0] == "GET" && w.node.mixed }
func present(w *trial) bool  { return !w.hungUp }

// hiddenFaults are those that the application must not notice.
var hiddenFaults = []*fault{
	{"the node dies", anyCommand, (*trial).die},
	{"the node runs it and dies within the reply", logged, func(w *trial) { w.reply(w.node.run()[:2]); w.die() }},
	{"the node runs all and the network resets", logged, func(w *trial) { w.node.runAll(); w.lose(Closed) }},
	{"the node refuses it", logged, func(w *trial) { w.node.skip(); w.reply(sealed("TRYAGAIN later")) }},
	{"the node says UNKNOWN and runs it late", logged, (*trial).postpone},
	{"the node reads outside the log", reading, func(w *trial) { w.node.skip(); w.reply(w.node.apply([]string{"GET"})) }},
	{"the node has lost the replies", settling, func(w *trial) { w.node.forgetful, w.forgotten = true, true }},
}

var faults = slices.Concat(hiddenFaults, []*fault{
	{"the node hangs and no other answers in time", anyCommand, func(w *trial) { w.outage = true; w.lose(Abandoned) }},
	{"the node dismisses the client", anyCommand, func(w *trial) { w.lose(Dismissed) }},
	{"the links are dropped", logged, func(w *trial) { clear(w.log.links); w.forgotten = true }},
	{"the application hangs up", present, func(w *trial) { w.hungUp = true; w.session.ClientHungUp(w.now) }},
	{"the library times out and sends all again", present, (*trial).timeOut},
	{"the proxy stops", anyCommand, func(w *trial) { w.session.Drain(w.now, time.Second) }},
})

// strike places a fault before the command that comes at a moment. Moments count from the start of a trial.
type strike struct {
	moment  int
	command string
	fault   *fault
}

func (s strike) String() string { return fmt.Sprintf("\nat %s, %s", s.command, s.fault.name) }

// trial is one run of a pipeline. It is the Session's Ports.
type trial struct {
	session *Session
	now     time.Time
	log     modelLog
	node    *modelConn
	// left has the connections that the Session has left, whose commands may still run.
	left []*modelConn

	strikes []strike // are yet to come
	moment  int
	further []strike // has every strike that could follow the last one

	replies                         []string
	deaths                          int
	dialing, outage, hungUp, closed bool
	// resends is set if the library is going to send the pipeline again. returned counts the jobs that went back.
	resends, forgotten bool
	returned           int
}

func (w *trial) Connect(Route)           { w.dialing = true }
func (w *trial) AskVoters() uint64       { return 0 }
func (w *trial) Verdict() Verdict        { return Unconfirmed }
func (w *trial) Misplaced(Place) bool    { return false }
func (w *trial) Admits(*link.Hello) bool { return true }
func (w *trial) Blame()                  {}
func (w *trial) Led() bool               { return !w.outage }
func (w *trial) Wake()                   {}

func (w *trial) ToClient(b []byte) {
	if len(b) > 0 {
		w.replies = append(w.replies, string(b))
	}
}

// parsed spares the trials most of their work, because they send the same few things again and again.
var parsed = map[string][][]string{}

func parseCommands(b []byte) [][]string {
	commands, known := parsed[string(b)]
	for rest := b; !known && len(rest) > 0; {
		size, _ := new(commandScanner).scan(rest)
		var words []string
		for _, arg := range argsOf(rest[:size]) {
			words = append(words, string(arg))
		}
		if words[0] == "REDOUBT" {
			words = words[2:]
		}
		commands = append(commands, words)
		rest = rest[size:]
	}
	if !known {
		parsed[string(b)] = commands
	}
	return commands
}

func (w *trial) ToNode(b []byte) { w.node.input = append(w.node.input, parseCommands(b)...) }

func (w *trial) Disconnect() {
	if w.node != nil {
		w.left = append(w.left, w.node)
	}
	w.node = nil
	w.dialing = false
}

func (w *trial) Close() {
	w.Disconnect()
	w.closed = true
}

func (w *trial) reply(text string) { w.session.FromNode(w.now, []byte(text)) }
func (w *trial) lose(how Loss)     { w.session.NodeLost(w.now, how) }

func (w *trial) die() {
	w.deaths++
	w.node = nil
	w.lose(Died)
}

func (w *trial) timeOut() {
	w.now = w.now.Add(time.Second)
	w.hungUp, w.resends = true, true
	w.session.ClientTimedOut(w.now)
	w.session.ClientHungUp(w.now)
}

func (w *trial) postpone() {
	late := *w.node
	late.input = late.input[:1]
	w.left = append(w.left, &late)
	w.node.skip()
	w.reply(sealed("UNKNOWN so far"))
}

// step lets the next thing happen, and reports whether there was one.
func (w *trial) step() bool {
	switch deadline := w.session.Deadline(); {
	case w.dialing && !w.outage:
		w.dialing = false
		w.node = &modelConn{log: &w.log}
		w.session.Connected()
	case w.node != nil && len(w.node.input) > 0:
		w.serve()
	case w.cancellation():
		w.session.Tick(w.now)
	case !deadline.IsZero():
		w.now = latest(w.now, deadline)
		w.session.Tick(w.now)
		w.outage = false
	case w.outage && !w.closed: // The Session holds a pop.
		w.outage = false
	default:
		return false
	}
	return true
}

// serve lets the node run a command, unless a fault comes first.
func (w *trial) serve() {
	w.moment++
	if len(w.strikes) > 0 && w.strikes[0].moment == w.moment {
		w.strikes[0].fault.happen(w)
		w.strikes = w.strikes[1:]
		return
	}
	if len(w.strikes) == 0 && w.further != nil {
		w.noteFurtherStrikes()
	}
	overtakes := logged(w)
	w.reply(w.node.run())
	if overtakes {
		w.runLate()
	}
}

func (w *trial) noteFurtherStrikes() {
	command := w.node.input[0][0]
	if command == "CLIENT" || command == "INFO" || command == "NEXT" { // The command beside it stands for it.
		return
	}
	for _, f := range faults {
		if f.at(w) {
			w.further = append(w.further, strike{w.moment, command, f})
		}
	}
}

func (w *trial) runLate() {
	for _, c := range w.left {
		c.runAll()
	}
	w.left = nil
}

func (w *trial) cancellation() bool {
	cancellations, done := w.session.shared.Cancellations.Next(w.session.shard)
	for _, f := range cancellations {
		l := w.log.links[f.Link]
		if l == nil || l.user != f.User() || l.batch > int(f.Batch) {
			f.Ran(w.now, -1)
			continue
		}
		l.reach(int(f.Batch))
		l.settled = true
		w.returned += countJobs(l.replies[min(f.From, len(l.replies)):])
		f.Ran(w.now, len(l.replies))
	}
	done()
	return len(cancellations) > 0
}

func countJobs(replies []string) int { return strings.Count(strings.Join(replies, ""), "+jobs") }

// explorer tries one pipeline with every sequence of faults.
type explorer struct {
	t        *testing.T
	pipeline []byte
	// replies are what one healthy node answers, and writes has the keys that each command then writes.
	replies []string
	writes  [][]string
	trials  int
	// pieceBytes, unless it is 0, is the size of the pieces in which the pipeline arrives.
	pieceBytes int
}

func newExplorer(t *testing.T, pipeline string) *explorer {
	e := &explorer{t: t}
	for words := range strings.SplitSeq(pipeline, ",") {
		e.pipeline = respclient.AppendCommand(e.pipeline, strings.Fields(words)...)
	}
	for c := (modelConn{log: new(modelLog), input: parseCommands(e.pipeline)}); len(c.input) > 0; {
		before := len(c.log.applied)
		e.replies = append(e.replies, c.run())
		e.writes = append(e.writes, c.log.applied[before:])
	}
	return e
}

func (e *explorer) explore(strikes []strike, more int) {
	e.trials++
	w := &trial{now: time.Unix(1e9, 0), log: modelLog{links: map[string]*modelLink{}}, strikes: strikes}
	if more > 0 {
		w.further = []strike{}
	}
	if err := errors.Join(e.run(w), e.checkOutcomes(w), e.checkHidden(w, strikes)); err != nil {
		e.t.Fatalf("%v: %v\nreplies %q, applied %q, closed %v", err, strikes, w.replies, w.log.applied, w.closed)
	}
	for _, s := range w.further {
		e.explore(append(strikes, s), more-1)
	}
}

// send lets a Session serve the pipeline until nothing more happens.
func (e *explorer) send(w *trial, s *Session) error {
	w.session = s
	for piece := range slices.Chunk(e.pipeline, cmp.Or(e.pieceBytes, len(e.pipeline))) {
		s.FromClient(w.now, piece)
	}
	for steps := 0; w.step(); steps++ {
		if steps > max(500, 10*len(e.replies)) {
			return errors.New("the Session never rests")
		}
	}
	return nil
}

func (e *explorer) run(w *trial) error {
	if err := e.send(w, New(newShared(), new(Shard), w, Client{})); err != nil {
		return err
	}
	popped := strings.Count(strings.Join(w.log.applied, " "), "jobs")
	if kept := countJobs(w.replies) + w.returned; kept > popped || kept < popped && !w.forgotten {
		return fmt.Errorf("%d jobs were popped, and %d have reached the application or gone back", popped, kept)
	}
	if w.resends && len(w.replies) < len(e.replies) && !bytes.Contains(e.pipeline, []byte("jobs")) {
		first, applied := w.replies, len(w.log.applied)
		w.replies, w.closed, w.resends = nil, false, false
		if err := e.send(w, New(w.session.shared, w.session.shard, w, Client{})); err != nil {
			return err
		}
		if all := slices.Concat(e.writes...); len(w.log.applied) > len(all) || !slices.Equal(w.log.applied, all[:len(w.log.applied)]) {
			return errors.New("the second copy doubles a write")
		}
		w.replies, w.closed, w.log.applied = first, true, w.log.applied[:applied]
	}
	applied := len(w.log.applied)
	w.runLate()
	switch {
	case len(w.log.applied) > applied:
		return errors.New("a write runs after the cancellations")
	case w.session.shared.Cancellations.Standing() > 0:
		return errors.New("a barrier stays")
	case len(w.replies) > len(e.replies), len(w.replies) < len(e.replies) && !w.closed:
		return errors.New("the replies do not match the commands")
	}
	return nil
}

// checkOutcomes requires that the writes which ran are a prefix of the pipeline, and that each reply tells the truth.
func (e *explorer) checkOutcomes(w *trial) error {
	all, applied := slices.Concat(e.writes...), w.log.applied
	if len(applied) > len(all) || !slices.Equal(applied, all[:len(applied)]) {
		return errors.New("a write runs twice, or out of its order")
	}
	earlierWrites := 0
	for i, reply := range w.replies[:min(len(w.replies), len(e.replies))] {
		writes := len(e.writes[i]) > 0
		ran := writes && earlierWrites < len(applied)
		earlierWrites += len(e.writes[i])
		switch {
		case strings.HasPrefix(reply, "-UNKNOWN "):
		case reply[0] == '-', reply == "*-1\r\n":
			if ran {
				return fmt.Errorf("command %d is refused, but runs", i)
			}
		case reply != e.replies[i], writes && !ran:
			return fmt.Errorf("command %d has a wrong reply", i)
		}
	}
	// A worker is closed in place of UNKNOWN, and sending its pop again doubles nothing.
	onlyPopped := slices.Equal(applied, []string{"jobs"})
	if len(w.replies) < len(e.replies) && !w.hungUp && len(applied) > 0 && !onlyPopped {
		return errors.New("a pipeline that has written is closed, so its library would send it again")
	}
	return nil
}

// checkHidden requires that faults are only a pause, as far as the manual promises it.
func (e *explorer) checkHidden(w *trial, strikes []strike) error {
	shows := func(s strike) bool { return !slices.Contains(hiddenFaults, s.fault) }
	noticeable := w.deaths >= deathsMax || slices.ContainsFunc(strikes, shows)
	watchLost := len(strikes) > 0 && parseCommands(e.pipeline)[0][0] == "WATCH" && slices.Contains(w.replies, "*-1\r\n")
	if !noticeable && !watchLost && (w.closed || !slices.Equal(w.replies, e.replies)) {
		return errors.New("the application notices the faults")
	}
	return nil
}

func TestEverySequenceOfFaults(t *testing.T) {
	for i, pipeline := range []string{
		"INCR a, INCR b",
		"INCR a, GET a, INCR b, GET b",
		"INCR a, MULTI, INCR b, EXEC",
		"WATCH a, MULTI, INCR a, EXEC",
		"AUTH u p, INCR a, SELECT 1, INCR b",
		"BLPOP jobs 0, INCR a",
		"INCR a, BLPOP jobs 5",
		"LPOP jobs1, INCR a, LPOP jobs2",
	} {
		t.Run(pipeline, func(t *testing.T) {
			faultsMax := 3
			if testing.Short() && i > 0 {
				faultsMax = 2
			}
			e := newExplorer(t, pipeline)
			for depth := range faultsMax + 1 { // The shortest sequence that fails is the easiest to understand.
				e.trials = 0
				e.explore(nil, depth)
			}
			t.Logf("%d sequences", e.trials)
		})
	}
}

func TestEverySequenceOfFaultsInAMixedBatch(t *testing.T) {
	for _, pipeline := range []string{
		"GET a, INCR a, SELECT 1, INCR b",
		"SELECT 1, INCR a, SELECT 2, GET a",
		"PING, INCR a, TIME, INCR b, PING",
		"MULTI, GET a, EXEC, SELECT 1, MULTI, INCR a, EXEC",
	} {
		t.Run(pipeline, func(t *testing.T) {
			e := newExplorer(t, pipeline)
			e.explore(nil, 2)
			if !testing.Short() {
				e.explore(nil, 3)
			}
		})
	}
}

// A pipeline that is longer than a round trip has too many moments to try them all. So each fault strikes at the
// beginning, in the middle and around the end of the largest batch.
func TestFaultsInTheLargestBatch(t *testing.T) {
	var commands []string
	for i := range tripCallsMax + 100 {
		commands = append(commands, fmt.Sprint("INCR k", i))
	}
	e := newExplorer(t, strings.Join(commands, ","))
	e.pieceBytes = 64 << 10
	healthy := &trial{now: time.Unix(1e9, 0), log: modelLog{links: map[string]*modelLink{}}}
	healthy.further = []strike{}
	if err := e.run(healthy); err != nil {
		t.Fatal(err)
	}
	if batches := healthy.session.shared.Counters.Batches.Load(); batches != 2 {
		t.Fatalf("the pipeline takes %d batches", batches)
	}
	var moments []int // of the commands
	for _, s := range healthy.further {
		if s.command == "INCR" {
			moments = append(moments, s.moment)
		}
	}
	moments = slices.Compact(moments)
	chosen := []int{moments[0], moments[5000], moments[tripCallsMax-1], moments[tripCallsMax]}
	for _, s := range healthy.further {
		if slices.Contains(chosen, s.moment) {
			e.explore([]strike{s}, 0)
		}
	}
}
