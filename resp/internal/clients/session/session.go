// Package session is what a server remembers about one client: its user, database, modes and transaction. The core of
// the server and the command families share it.
//
// A Session belongs to the current owner of its connection, and has no lock. Other goroutines may use Shared, the
// concurrent methods of Subs, and the fields that never change.
package session

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/features/pubsub"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/internal/request/transaction"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Session is the state of one client.
type Session struct {
	// These fields never change.
	id          int64
	Addr, LAddr net.Addr
	Secure      bool // the client uses TLS
	Port        Port
	InProcess   bool // the client is a user of the web console
	// Ctx ends when the connection is closed, so that waiting commands end.
	Ctx context.Context

	State
	Usage    Usage
	Subs     pubsub.Subscriptions
	Tracking *tracking.Client // nil while CLIENT TRACKING is off
	// LastIndex is the log index of the client's last write, for WAIT.
	LastIndex uint64
	// SawLeader is set if this node was the leader when the client connected, read, wrote or sent ROLE. Such a client
	// never gets a stale follower read, not even between the loss of leadership and the close of its connection.
	SawLeader bool
	// AsReplica holds the options of REPLCONF.
	AsReplica replication.Options

	// OnLogin, if not nil, is told of every change of Authenticated, because the limits of the input depend on it.
	OnLogin func(authenticated bool)

	Shared Shared
}

// State is the part of a Session that RESET clears.
type State struct {
	Access
	DB    int
	Txn   transaction.Queue
	Reply ReplyMode
	// Consistency overrides the setting read-consistency unless it is empty.
	Consistency string
	// Executing is set during EXEC, when commands must not block.
	Executing bool
	// Caching is set by CLIENT CACHING for the next command or transaction. CachesAll tracks every read of a
	// transaction that changes its tracking options midway.
	Caching, CachesAll bool
	// ReadOnly is set by READONLY, and lets a follower serve reads that it would redirect.
	ReadOnly bool
	Capa     Capabilities
	// UsedKeys is set once the client has sent a command with keys. CrossSlotCounted is set from counting the current
	// command until its end, because it may be checked several times.
	UsedKeys, CrossSlotCounted bool
	// Quit closes the connection once the replies have been sent.
	Quit bool
}

// Capabilities are what a client has declared with CLIENT CAPA.
type Capabilities struct {
	// Redirect makes a follower send the client to the leader.
	Redirect bool
	// WatchGroups makes WATCH cover the consumer groups of streams.
	WatchGroups bool
}

// Init begins a session.
func (s *Session) Init(id int64, now time.Time) {
	s.id, s.Shared.Created = id, now
	s.Shared.LastUsed.Store(now.UnixNano())
	s.Shared.Proto.Store(wire.RESP2)
}

// ID is CLIENT ID. Any goroutine may call it.
func (s *Session) ID() int64 { return s.id }

// Closed reports whether the connection has ended or was killed. Any goroutine may call it.
func (s *Session) Closed() bool { return s.Shared.Killed.Load() || s.Shared.Closed.Load() }

// AcceptsInvalidation implements tracking.Conn. In RESP2 an invalidation can only be a message to a subscriber.
func (s *Session) AcceptsInvalidation(redirected bool) bool {
	return s.Shared.Proto.Load() == wire.RESP3 || redirected && s.Subs.Any()
}

// Local reports whether the client is on this machine. Any goroutine may call it.
func (s *Session) Local() bool {
	if s.Shared.ProxyFor.Remote.Load() {
		return false
	}
	switch a := s.Addr.(type) {
	case *net.TCPAddr:
		return a.IP.IsLoopback()
	case *net.UnixAddr:
		return true
	}
	return false
}

// ReplyMode is CLIENT REPLY.
type ReplyMode uint8

// The modes of CLIENT REPLY.
const (
	ReplyOn ReplyMode = iota
	ReplyOff
	ReplySkipNext // the next command's reply is dropped
	ReplySkip     // the current command's reply is dropped
)

// Muted reports whether the reply to the current command is to be dropped.
func (s *State) Muted() bool { return s.Reply == ReplyOff || s.Reply == ReplySkip }

// Publish copies the owner's state to Shared. protocol is that of the client's Writer.
func (s *Session) Publish(protocol int) {
	sh := &s.Shared
	sh.DB.Store(int64(s.DB))
	sh.ReadOnly.Store(s.ReadOnly)
	sh.Redirects.Store(s.Capa.Redirect)
	multi := int64(-1)
	if s.Txn.Open {
		multi = int64(len(s.Txn.Calls))
	}
	sh.Multi.Store(multi)
	if len(s.Txn.Watches) == 0 {
		sh.Watches.Store(nil)
	} else {
		watches := s.Txn.Watches // The elements are never modified, so they can be shared.
		sh.Watches.Store(&watches)
	}
	sh.Proto.Store(int64(protocol))
}

// TracksReads reports whether the keys that the current command reads are to be tracked.
func (s *Session) TracksReads() bool {
	switch client := s.Tracking; {
	case client == nil || client.Bcast:
		return false
	case s.CachesAll:
		return true
	case client.OptIn:
		return s.Caching
	case client.OptOut:
		return !s.Caching
	}
	return true
}

// SubscribedInRESP2 reports whether the client, which speaks protocol, is restricted to pub/sub commands.
func (s *Session) SubscribedInRESP2(protocol int) bool {
	return protocol != wire.RESP3 && s.Subs.Total() > 0
}

// OnlySubscribes reports whether the client is a subscriber that does not write. In RESP2 a subscriber cannot write. In
// RESP3 it can, so its commands so far decide. Any goroutine may call it.
func (s *Session) OnlySubscribes() bool {
	return s.Subs.Any() && (s.Shared.Proto.Load() == wire.RESP2 || !s.Shared.Role.Writes.Load())
}

// NoteWrite must be called for each command that may need the log.
func (s *Session) NoteWrite() {
	if writes := &s.Shared.Role.Writes; !writes.Load() { // A load is much cheaper than a store.
		writes.Store(true)
	}
}

// ReceivesPushes reports whether the client is a subscriber or a monitor, which are never idle. Any goroutine may call
// it.
func (s *Session) ReceivesPushes() bool { return s.Subs.Any() || s.Shared.Monitoring.Load() }

// ConfirmSubscription writes the push that confirms a change of subscriptions. name is nil if there was nothing to end.
func (s *Session) ConfirmSubscription(w *wire.Writer, kind string, name []byte, k pubsub.Kind) {
	w.Push(3)
	w.BulkString(kind)
	if name == nil {
		w.Null()
	} else {
		w.Bulk(name)
	}
	w.Int(int64(s.Subs.Listed(k)))
}

// Queues reports whether a command is to be queued for EXEC instead of being executed.
func (s *State) Queues(spec *command.Spec) bool {
	return s.Txn.Open && !transaction.ActsAtOnce(spec)
}

// ErrKilled ends a wait whose Ctx has ended.
var ErrKilled = errors.New("the client was killed")
