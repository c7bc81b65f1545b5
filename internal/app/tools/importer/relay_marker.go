package importer

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// markerKey names the marker, a key that exists in the cluster while a relay runs, and that stays if the relay is
// killed. The marker keeps a second import from starting. It is also a mailbox: a second process, the requester, writes
// --cut-over or --stop into the marker, and the relay writes back its answer. The marker is a hash with these fields:
//
//	owner, source      a random id of the relay, and the address of its source
//	request            "ID ACTION MAX-PAUSE ALLOW-WRITABLE-SOURCE", set by the requester, whose random id is ID
//	alive              a counter that the relay increments while a request is unanswered
//	waiting            a counter that the requester increments while it waits
//	answered           a copy of the request that the relay has answered
//	summary, error     the answer
//
// By the two counters, each process can tell whether the other is still there.
const markerKey = walker.ImportKey

const (
	requestCutOver = "cut-over"
	requestStop    = "stop"
)

// Tests shorten these timeouts.
var (
	// silenceTimeout is how long a process that has asked a relay for --cut-over or --stop waits without a sign of life
	// from the relay, before it takes the relay for dead.
	silenceTimeout = 20 * time.Second
	// requesterTimeout is how long a relay waits for a sign of life from the process that has asked for a cut-over.
	requesterTimeout = 5 * time.Second
)

var (
	errStopped   = errors.New("the import was aborted with --stop")
	errNotOwner  = errors.New("the import was aborted, or its key " + markerKey + " was removed from the cluster")
	errWithdrawn = errors.New("the process that asked for it has ended")
	errRelayGone = errors.New("the process that ran the import is not responding, and the cluster's data is incomplete; abort it with redoubt import --stop")
)

// marker reads and writes the hash key markerKey in the cluster. That key shows that a relay is running, and carries
// the requests of other processes to the relay. The relay and a requesting process each have their own value of this
// type.
type marker struct {
	ctx        context.Context
	id, source string
	cutOvers   chan struct{} // signals that another process has asked for a cut-over
	unwatch    func()

	mu      sync.Mutex // guards the fields below, once the method claim has started to poll the key
	admin   *clusterclient.Admin
	out     *sender
	pending string       // the request that has not been answered yet
	terms   cutOverTerms // those that came with that request
}

// cutOverTerms are the flags of the process that asks for a cut-over.
type cutOverTerms struct {
	maxPause            time.Duration
	allowWritableSource bool
	loseEvictedKeys     bool
}

func (o Options) terms() cutOverTerms {
	return cutOverTerms{o.MaxPause, o.AllowWritableSource, o.LoseEvictedKeys}
}

func newMarker(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, source string) *marker {
	return &marker{ctx: ctx, id: rand.Text(), source: source, cutOvers: make(chan struct{}, 1), admin: new(*a), out: newSender(ctx, a, ui)}
}

func (m *marker) close() { m.out.close() }

func (m *marker) read() (map[string]string, error) {
	v, err := m.out.do("HGETALL", markerKey)
	return v.Fields(), err
}

func (m *marker) write(name string, args ...string) error {
	_, err := m.out.do(append([]string{name, markerKey}, args...)...)
	return err
}

// running reads the marker key to learn whether a relay is running or was killed. It returns the address of that
// relay's source, or "" if there is no such relay.
func (m *marker) running() (string, error) {
	fields, err := m.read()
	if fields["owner"] != "" && fields["source"] == "" { // A relay was killed between setting the two fields.
		return "an unknown source", err
	}
	return fields["source"], err
}

// claim writes this process's id into the marker key as its owner, and fails if another relay owns the key. A goroutine
// then polls the key until the method release is called. That goroutine calls the function abort if the relay must end:
// after another process has asked for --stop, or if the key is lost or cannot be read.
func (m *marker) claim(abort context.CancelCauseFunc) error {
	if err := cmp.Or(m.write("HSETNX", "owner", m.id), m.write("HSETNX", "source", m.source), m.write("PERSIST"), m.poll()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(m.ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() {
		for tick.Sleep(ctx, pollInterval) {
			if err := m.poll(); err != nil {
				abort(err)
			}
		}
	})
	m.unwatch = func() {
		cancel()
		watcher.Wait()
	}
	return nil
}

func (m *marker) poll() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	fields, err := m.read()
	if err != nil || fields["owner"] != m.id {
		return cmp.Or(err, errNotOwner)
	}
	request := fields["request"]
	if request == "" || request == fields["answered"] {
		return nil
	}
	var id, action string
	// Errors of parsing are ignored, because no version of "redoubt import" writes any request but a cut-over or a
	// stop. A request with another action would start nothing, and would stay pending.
	m.terms = cutOverTerms{}
	_, _ = fmt.Sscan(request, &id, &action, &m.terms.maxPause, &m.terms.allowWritableSource, &m.terms.loseEvictedKeys)
	if action == requestCutOver && m.pending == "" {
		// This send cannot block. The channel has room for one signal, and no request is pending. So any earlier
		// request has been answered, and the relay took that request's signal before it answered.
		m.cutOvers <- struct{}{}
	}
	m.pending = request
	err = m.write("HINCRBY", "alive", "1")
	if action == requestStop {
		return errStopped
	}
	return err
}

// confirmCutOver checks that the process which has asked for a cut-over is still waiting, and returns that process's
// terms. The relay turns to a request only after the full syncs, and between two rounds of copying, so the
// request may be hours old. If the user has interrupted that process in the meantime, nobody expects a cut-over any
// more, and the source's writers must not be stopped.
func (m *marker) confirmCutOver(ctx context.Context) (terms cutOverTerms, err error) {
	look := func() (string, error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		fields, err := m.read()
		terms = m.terms
		return fields["waiting"], err
	}
	before, err := look()
	for start := time.Now(); err == nil && time.Since(start) < requesterTimeout && tick.Sleep(ctx, clusterclient.PollInterval); {
		var now string
		if now, err = look(); err == nil && now != before {
			return terms, nil
		}
	}
	return cutOverTerms{}, cmp.Or(err, errWithdrawn)
}

// emptyCluster removes all keys and function libraries from the cluster. Afterwards the cluster has only the marker,
// the hash key that shows that this relay is running.
func (m *marker) emptyCluster() error {
	// First check that this relay still owns the marker. If it does not, this relay may have been aborted, and the
	// cluster may hold the data of another import, which must stay.
	if err := m.poll(); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.flushAll()
}

// flushAll removes the keys and function libraries of all shards, and then creates the marker key again if this process
// is the relay that has claimed it. A key whose slot moves meanwhile could escape, by going from a shard that is not
// flushed yet to one that is. So flushAll repeats the flush until the map of slots is the same before and after it.
func (m *marker) flushAll() error {
	var before clusterclient.SlotMap
	_, err := clusterclient.AwaitSlotMap(m.ctx, m.admin, func(now clusterclient.SlotMap) error {
		if err := now.CheckIdle(); err != nil || before != nil && before.Unchanged(now) {
			return err
		}
		if cmp.Or(m.out.broadcast("FUNCTION", "FLUSH"), m.out.broadcast("FLUSHALL"), m.rewrite()) != nil {
			return nil // Stop here: the sender has retried already, and m.out.finish returns its error.
		}
		before = now
		return errors.New("slots keep moving between the shards")
	})
	return cmp.Or(m.out.finish(), err)
}

// rewrite creates the marker key again after a flush has deleted it. Only the relay, which has claimed the key with the
// method claim, does that. In a requester, rewrite does nothing.
func (m *marker) rewrite() error {
	if m.unwatch == nil {
		return nil
	}
	return m.write("HSET", "owner", m.id, "source", m.source)
}

// answer replies to another process that has asked this relay for --cut-over or --stop. It writes the summary, and the
// error's text if the request has failed, into the marker key, which that process is polling.
func (m *marker) answer(summary string, outcome error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	request, text := m.pending, ""
	m.pending = ""
	if outcome != nil {
		text = outcome.Error()
	}
	return m.write("HSET", "answered", request, "summary", summary, "error", text)
}

// release gives up the marker key when the relay ends. The parameter outcome is the relay's error, and fenced says
// whether the relay has ended with a cut-over. There are three cases:
//
//   - The relay has ended because it no longer owns the key. Then release leaves the key alone.
//   - No request is pending. Then release deletes the key.
//   - Another process has asked for --cut-over or --stop, and is waiting for the answer. Then release writes the answer
//     into the key, and removes the fields "owner" and "source", which show that a relay is running. The other process
//     removes the remaining fields once it has read the answer. In case that process has gone, the key is set to expire
//     after a minute.
func (m *marker) release(summary string, fenced bool, outcome error) error {
	m.unwatch()
	switch {
	case errors.Is(outcome, errNotOwner):
		return nil
	case m.pending == "":
		return m.write("DEL")
	case errors.Is(outcome, errStopped):
		outcome = nil
	case outcome == nil && strings.Contains(m.pending, requestStop):
		outcome = errors.New("the import has just been completed, so its data was not removed")
	case outcome == nil && !fenced:
		outcome = errors.New("the import was ended before the cut-over, so the source still takes writes")
	}
	return cmp.Or(m.write("HDEL", "owner", "source"), m.answer(summary, outcome), m.write("EXPIRE", "60"))
}

// request asks a relay that runs in another process to cut over or to stop. It writes the action into the marker key,
// polls that key for the answer, and prints the answer's summary. It returns errRelayGone if the relay gives no sign of
// life for silenceTimeout.
func (m *marker) request(action string, terms cutOverTerms) error {
	request := fmt.Sprintf("%s %s %d %t %t", m.id, action, terms.maxPause, terms.allowWritableSource, terms.loseEvictedKeys)
	alive, sent := "", false
	for heard := time.Now(); time.Since(heard) < silenceTimeout; tick.Sleep(m.ctx, clusterclient.PollInterval) {
		fields, err := m.read()
		switch {
		case err != nil:
		case fields["answered"] == request:
			return m.takeAnswer(fields)
		// Write the request if that has not been done yet, or if the request has vanished. It vanishes when the relay
		// empties the cluster before a full sync, because that deletes the marker and creates it anew.
		case fields["owner"] != "" && (!sent || fields["request"] == ""):
			sent, err = true, m.write("HSET", "request", request)
		case fields["owner"] != "" && fields["request"] != request:
			err = errors.New("another --cut-over or --stop has replaced this one")
		case fields["owner"] != "":
			err = m.write("HINCRBY", "waiting", "1")
			if fields["alive"] != alive {
				alive, heard = fields["alive"], time.Now()
			}
		}
		if err != nil {
			return err
		}
	}
	return cmp.Or(m.write("HDEL", "request", "waiting"), errRelayGone)
}

func (m *marker) takeAnswer(fields map[string]string) (err error) {
	for line := range strings.Lines(fields["summary"]) {
		m.out.ui.Printf("%s", strings.TrimSpace(line))
	}
	if fields["error"] != "" {
		err = errors.New(fields["error"])
	}
	return errors.Join(err, m.write("HDEL", "request", "alive", "waiting", "answered", "summary", "error"))
}

// stopRelay implements --stop for a relay: it asks the relay to end, and then empties the cluster. If the relay was
// killed, the cluster is emptied all the same. The result found is false if the cluster has no marker key with an
// owner, which means that there is no relay to stop.
func (im *importer) stopRelay(ctx context.Context) (found bool, err error) {
	m := newMarker(ctx, im.Admin, im.ui, "")
	defer m.close()
	before, err := m.read()
	if err != nil || before["owner"] == "" {
		return false, err
	}
	if err = m.request(requestStop, cutOverTerms{}); errors.Is(err, errRelayGone) {
		// The relay has not answered, so it was either killed or has ended without seeing the request. In the second
		// case it may have cut over, and the data must stay. The marker's field "owner" tells the two apart: only a
		// killed relay leaves its id there.
		var after map[string]string
		if after, err = m.read(); err == nil && after["owner"] != before["owner"] {
			err = errors.New("the import has ended meanwhile, so its data was not removed")
		}
	}
	if err != nil {
		return true, err
	}
	return true, m.flushAll()
}
