package check

import "time"

// Expiry checks the expiring keys of one client. Only that client writes them, sequentially, and it sets each once. It
// reads many keys atomically together with a mark, a counter that it raises occasionally. A read that sees a given mark
// must reflect everything that finished before that mark was sent, however far the node lags. This allows follower
// reads to be checked without a clock.
//
// There are three rules: an expired key never reappears, a key exists until its deadline, and on the leader it is gone
// after its deadline. The last two compare log time with the local clock, which ClockJumps makes impossible: keys
// expire early if log time jumps ahead, and late if the leader's clock falls behind log time. Only keys with no
// deadline, or one more than ClockJumpMax away, must then exist. The first rule always applies.
//
// A follower hides a key whose deadline has passed by its own estimate, although a write that it lacks may have moved
// that deadline. So only a linearizable read proves that a key is gone.
type Expiry struct {
	Client     int
	ClockJumps bool

	now   int             // logical time, which counts operations
	keys  map[string]*key // the keys that may still be read
	marks []int           // the logical time at which each mark was sent
	findings
}

// Deadlines are wall clock times in Unix nanoseconds.
const (
	// NoDeadline is the deadline of a persistent key.
	NoDeadline = never
	// ClockJumpMax is how far a clock may jump in a run with ClockJumps.
	ClockJumpMax = 24 * time.Hour
	// expirySlack allows for differences between node and client time, due to rounding and clock corrections.
	expirySlack = int64(100 * time.Millisecond)
)

type key struct {
	value string
	// earliest and latest bound the deadline.
	earliest, latest int64
	setAt            int // logical time at which it certainly existed, or 0
	goneAt           int // logical time at which it was certainly gone, or 0
	seen             bool
}

// NewExpiry returns a checker for one client's keys.
func NewExpiry(client int, clockJumps bool) *Expiry {
	return &Expiry{Client: client, ClockJumps: clockJumps, keys: make(map[string]*key), marks: []int{0}}
}

// Set records a SET whose deadline is between earliest and latest, or NoDeadline for both. If the outcome is unknown,
// the key may appear at any time until it has been seen and then seen to be gone.
func (e *Expiry) Set(name, value string, outcome Outcome, earliest, latest int64) {
	e.now++
	k := &key{value: value, earliest: earliest, latest: latest}
	switch outcome {
	case Acked:
		k.setAt = e.now
	case Unknown:
		k.earliest, k.latest = 0, never // it may be applied late
	case Refused:
		k.goneAt = e.now // it must never be there
	}
	e.keys[name] = k
}

// Move records a change of deadline, where NoDeadline means PERSIST. moved is false if the reply was 0, which means
// that the key was missing or, for PERSIST, had no deadline.
func (e *Expiry) Move(name string, outcome Outcome, moved bool, earliest, latest int64) {
	e.now++
	k := e.keys[name]
	switch {
	case outcome == Unknown:
		k.earliest, k.latest = min(k.earliest, earliest), max(k.latest, latest)
	case outcome == Acked && !moved && earliest == NoDeadline && k.latest == NoDeadline: // It may be persistent.
	case outcome == Acked && !moved:
		if k.setAt > 0 && k.goneAt == 0 {
			k.goneAt = e.now
		}
	case outcome == Acked && k.goneAt > 0:
		e.add("expiry: client %d: %s was gone and has come back: a new deadline was taken", e.Client, name)
	case outcome == Acked:
		k.setAt, k.earliest, k.latest = e.now, earliest, latest
	}
}

// Mark returns the number of a new mark that is about to be sent.
func (e *Expiry) Mark() int64 {
	e.now++
	e.marks = append(e.marks, e.now)
	return int64(len(e.marks) - 1)
}

// Probe is one read of a mark and several keys.
type Probe struct {
	Node string
	// Linearizable marks a read that must be linearizable.
	Linearizable bool
	Mark         int64
	Keys         []string
	Values       []string // "" for a missing key
	// Wall is the interval of the read in Unix nanoseconds.
	Wall Span
}

// Read checks a read.
func (e *Expiry) Read(p Probe) {
	e.now++
	if p.Mark < 0 || p.Mark >= int64(len(e.marks)) {
		e.add("expiry: client %d: mark %d at %s was never sent", e.Client, p.Mark, p.Node)
		return
	}
	horizon := e.marks[p.Mark] // The read must reflect everything before this time.
	if p.Linearizable {
		horizon = e.now
	}
	for i, name := range p.Keys {
		if k := e.keys[name]; k != nil && p.Values[i] != "" {
			e.present(&p, k, name, p.Values[i], horizon)
		} else if k != nil {
			e.absent(&p, k, name, horizon)
		}
	}
}

func (e *Expiry) present(p *Probe, k *key, name, value string, horizon int) {
	switch {
	case value != k.value:
		e.add("expiry: %s holds %q at %s, and %q was written", name, value, p.Node, k.value)
	case k.goneAt > 0 && k.goneAt < horizon:
		e.add("expiry: client %d: %s was gone and has come back at %s (leading: %t)", e.Client, name, p.Node, p.Linearizable)
	case p.Linearizable && !e.ClockJumps && k.latest != never && p.Wall.Call > k.latest+expirySlack:
		e.add("expiry: client %d: %s is there at %s, %s after its deadline",
			e.Client, name, p.Node, time.Duration(p.Wall.Call-k.latest))
	}
	k.seen = k.seen || k.setAt == 0 && p.Linearizable
}

func (e *Expiry) absent(p *Probe, k *key, name string, horizon int) {
	was := k.setAt > 0 && k.setAt < horizon // The state that was read includes the SET.
	if !was && !(k.seen && p.Linearizable) {
		return
	}
	switch limit := k.earliest - expirySlack; {
	case k.goneAt > 0 || !was:
	case k.earliest == NoDeadline:
		e.add("expiry: client %d: LOST: %s is not there at %s (leading: %t), and has no deadline",
			e.Client, name, p.Node, p.Linearizable)
	case e.ClockJumps && p.Wall.Return < limit-int64(ClockJumpMax), !e.ClockJumps && p.Wall.Return < limit:
		e.add("expiry: client %d: LOST: %s is not there at %s (leading: %t), %s before its deadline",
			e.Client, name, p.Node, p.Linearizable, time.Duration(k.earliest-p.Wall.Return))
	}
	if k.goneAt == 0 && p.Linearizable {
		k.goneAt = e.now
	}
}

// Gone reports whether a key is known to be gone.
func (e *Expiry) Gone(name string) bool {
	k := e.keys[name]
	return k != nil && k.goneAt > 0
}

// Doubtful reports whether a key may never have existed, or its deadline is uncertain by more than a minute.
func (e *Expiry) Doubtful(name string) bool {
	k := e.keys[name]
	return k == nil || k.setAt == 0 || k.latest-k.earliest > int64(time.Minute)
}

// Forget drops a key that will not be read any more.
func (e *Expiry) Forget(name string) { delete(e.keys, name) }
