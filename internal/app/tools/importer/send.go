package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

const (
	// A window, which is a batch of calls, is full when it has windowBytes bytes or windowCalls calls. The calls of a
	// window are divided among the shards, so both limits are multiplied by the number of shards. If there are more
	// than windowShardsMax shards, the factor is windowShardsMax.
	windowBytes     = 4 << 20
	windowCalls     = 32_000
	windowShardsMax = 8
	// txnBytes is the size at which a window is full if its calls build a large value in parts. Such a window is sent
	// as a transaction, and so must fit into one log entry.
	txnBytes = 256 << 10
	// retryTimeout is how long the sender keeps trying to deliver one window.
	retryTimeout = time.Minute
)

// sender sends calls to the cluster, each to the leader of its key's shard. It collects the calls in batches, which are
// called windows. While a goroutine delivers one window, which is then in flight, the caller fills the next window.
//
// The sender repeats calls that were redirected, refused for a temporary reason, or left unanswered. An unanswered call
// may have been applied, so every call must be safe to repeat, as those of package redisimport are. A sender is not
// safe for concurrent use.
type sender struct {
	ctx      context.Context
	ui       *terminal.UI
	next     *window
	scale    int        // the number of shards that a window is sized for
	inflight chan error // receives the result of the window in flight; nil if there is none
	err      error      // the first failure, after which nothing is sent

	// While a window is in flight, only the goroutine that delivers it may use the fields below.
	leaders *clusterclient.Leaders
	last    *window
	// kept counts keys that already existed and were left unchanged.
	kept uint64
	// warned is the last warning that the method warnUnclaimed has printed. It is remembered so that the same warning
	// is not printed twice in a row.
	warned string
	// onLoss, if set, is told of data that the cluster has left out although no call failed. That happens only for a
	// large key of the Redis type stream. Such a key has a pending entry for each message that a consumer has read but
	// not acknowledged. If that message has been deleted since, its pending entry cannot be recreated.
	onLoss func(what string)
	// keepsLibraries says what happens if the cluster already has a function library of the same name. If it is set,
	// the cluster's library stays. Otherwise the sender fails.
	keepsLibraries bool
}

// window is a batch of calls that are sent together, and that all have the same windowKind. buf has their commands,
// encoded in RESP.
type window struct {
	windowKind
	buf   []byte
	calls []call
	// unclaimed is set if a pending entry of a large stream, which a consumer has read but not acknowledged, could not
	// be imported. Such an entry is recreated with XCLAIM, which does nothing and returns an empty list if the entry's
	// message has been deleted.
	unclaimed bool
	// value is used in warnings. If the window's calls build a large value in parts, it is the name of that value's
	// key.
	value string
}

type windowKind struct {
	db     int
	global bool // the commands go to every shard
	// The field ordered is set if the calls build a large value in parts, and so must be applied in order. Such calls
	// are sent as a transaction. In a plain pipeline a shard may refuse one command and accept the next. The refused
	// command would be repeated later, and so the parts would be applied in the wrong order.
	ordered bool
	// slot is the slot of the large value's key if ordered is set, and otherwise 0.
	slot int
}

// call is one command of a window, with what is known of its outcome. The command may be sent several times, and each
// time is called an attempt.
type call struct {
	from, to int // the command is window.buf[from:to]
	slot     int
	onDone   func(*call) // if not nil, is called once the call is done
	// expires is set if the command renames a large value from its temporary name, and the value has a deadline. If the
	// deadline passes before the renaming, the reply is "no such key", which then counts as success.
	expires bool
	reply   *respclient.Value // receives the reply, unless it is nil
	// unknown is set once an attempt has ended without telling whether it was applied, as when the reply is lost.
	unknown bool
	// exists is set if the command was to create a key, and the cluster has replied that the key exists. If unknown is
	// set too, an earlier attempt of this very call may have created the key.
	exists bool
	// kept is set, in addition to exists, if it is certain that this call has not created the key. So the cluster had
	// the key before, and has kept its own value.
	kept bool
	done bool
}

func newSender(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI) *sender {
	return &sender{ctx: ctx, ui: ui, leaders: clusterclient.NewLeaders(a), scale: 1, next: new(window), last: new(window)}
}

func (s *sender) close() {
	_ = s.await()
	s.leaders.Close()
}

// unconfirmed returns the number of commands that the cluster has not confirmed. It is meant for the error message
// after the method finish has failed.
func (s *sender) unconfirmed() int { return len(s.last.calls) + len(s.next.calls) }

// enqueue queues a call whose reply the caller does not need. It is a redisimport.Sink.
func (s *sender) enqueue(c *redisimport.Call) error { return s.add(c, nil) }

func (s *sender) add(c *redisimport.Call, reply *respclient.Value) error {
	return s.addCall(c, call{reply: reply})
}

// addCall adds the call c to the window that is being filled. The parameter sent is the record that the window keeps
// for c. The caller may set sent.reply or sent.onDone to learn the outcome, and addCall fills in the other fields.
//
// The window is sent when it is full, or when a call with another windowKind arrives. Two sorts of call get a window of
// their own: a call that goes to every shard (c.Global), and a call that must wait until all earlier calls are
// confirmed (c.Barrier), such as the renaming of a large value.
func (s *sender) addCall(c *redisimport.Call, sent call) error {
	slot, alone := slots.Of(c.Key), c.Barrier || c.Global
	kind := windowKind{db: c.DB, global: c.Global}
	if !alone && !c.Unordered {
		kind.ordered, kind.slot = true, slot
	}
	if alone || kind != s.next.windowKind {
		if err := s.flush(); err != nil {
			return err
		}
	}
	w, from := s.next, len(s.next.buf)
	w.windowKind, w.buf = kind, respclient.AppendCommand(w.buf, c.Args...)
	sent.from, sent.to, sent.slot, sent.expires = from, len(w.buf), slot, c.Expires
	w.calls = append(w.calls, sent)
	if kind.ordered && w.value != string(c.Key) {
		w.value = string(c.Key)
	}
	full := len(w.buf) >= s.scale*windowBytes || len(w.calls) >= s.scale*windowCalls || w.ordered && len(w.buf) >= txnBytes
	if alone || full && !c.WithNext {
		return s.flush()
	}
	return nil
}

// do sends one command, waits for its reply, and returns that. The command must be safe to repeat. words[1] must be its
// key, which is taken to be in database 0.
func (s *sender) do(words ...string) (v respclient.Value, err error) {
	if err = s.add(&redisimport.Call{Key: []byte(words[1]), Args: argsOf(words...), Barrier: true}, &v); err == nil {
		err = s.await()
	}
	return v, err
}

// broadcast sends one command to every shard, and waits for the replies. The command must be safe to repeat.
func (s *sender) broadcast(words ...string) error {
	return cmp.Or(s.enqueue(&redisimport.Call{Args: argsOf(words...), Global: true}), s.await())
}

func argsOf(words ...string) [][]byte {
	args := make([][]byte, len(words))
	for i, w := range words {
		args[i] = []byte(w)
	}
	return args
}

// finish sends the last window and waits for all replies.
func (s *sender) finish() error { return cmp.Or(s.flush(), s.await()) }

func (s *sender) flush() error {
	if len(s.next.calls) == 0 || s.await() != nil {
		return s.err
	}
	s.scale = min(max(s.leaders.Len(), 1), windowShardsMax)
	s.last, s.next = s.next, &window{buf: s.last.buf[:0], calls: s.last.calls[:0]}
	s.inflight = make(chan error, 1)
	go func() { s.inflight <- s.deliver(s.last) }()
	return nil
}

// await waits until the window that is being delivered, if any, is done. It returns the sender's first failure.
func (s *sender) await() error {
	if s.inflight != nil {
		s.err = <-s.inflight
		s.inflight = nil
	}
	return s.err
}

// deliver sends the calls of a window, and repeats those that are not done, for up to retryTimeout. Each call that is
// done is removed from the window, so after a failure the window has the unconfirmed calls.
func (s *sender) deliver(w *window) error {
	loop := retry.Loop{Patience: retryTimeout, Idempotent: true, OnRetry: func(error) { s.leaders.Close() }}
	return loop.Run(s.ctx, func() error { return s.deliverOnce(w) })
}

func (s *sender) deliverOnce(w *window) error {
	err := s.locate(w)
	if err == nil {
		err = s.scatter(w)
	}
	w.calls = slices.DeleteFunc(w.calls, func(c call) bool {
		if c.done && c.kept {
			s.kept++
		}
		if c.done && c.onDone != nil {
			c.onDone(new(c))
		}
		return c.done
	})
	if w.unclaimed {
		s.warnUnclaimed(w)
	}
	return err
}

func (s *sender) warnUnclaimed(w *window) {
	text := fmt.Sprintf("the large stream %.100q (database %d) has pending entries whose messages were deleted; they are not imported",
		w.value, w.db)
	if text == s.warned {
		return
	}
	s.warned = text
	s.ui.Printf("warning: %s", text)
	if s.onLoss != nil {
		s.onLoss(text)
	}
}

// locate makes sure that s.leaders knows the shards. If the window's command goes to every shard, locate always fetches
// the shards anew, because that command must also reach a shard that was added a moment ago.
func (s *sender) locate(w *window) error {
	if w.global {
		return s.leaders.Refresh(s.ctx)
	}
	return s.leaders.Locate(s.ctx)
}

// scatter makes one attempt to send a window. Each shard gets the calls for its own slots, or a copy of a call that is
// meant for every shard, and the shards are served in parallel.
func (s *sender) scatter(w *window) error {
	shares := make([][]*call, s.leaders.Len())
	for i := range w.calls {
		owner := s.leaders.Owner(w.calls[i].slot)
		shares[owner] = append(shares[owner], &w.calls[i])
	}
	for i := 0; w.global && i < len(shares); i++ {
		shares[i] = []*call{new(w.calls[0])}
	}
	err := s.leaders.Each(func(i int, leader *clusterclient.Leader) error {
		err := w.send(s.ctx, leader, shares[i])
		if s.keepsLibraries && errors.Is(err, errLibraryExists) {
			return nil
		}
		return err
	})
	if w.global {
		w.calls[0].done, w.calls[0].unknown = err == nil, true
	}
	return err
}
