package transport

import (
	"errors"
	"maps"
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// The streams for votes, heartbeats and catching up are idle from one change of leader to the next. A relay may forget
// them meanwhile, and an election that meets a dead stream waits for a timeout. But a new stream costs up to five round
// trips, and a change of leader needs three such streams in a row. So the dialer keeps an idle stream, and pings it
// (docs/adr/0088).

const (
	// idlePingPeriods is how long a stream is idle before it is pinged.
	idlePingPeriods = 3
	// keptAnswerTime is allowed for the peer's own work, such as a sync, before a kept stream is taken for dead.
	keptAnswerTime = 100 * time.Millisecond
	// pingProtocol marks an AppendEntries as a ping, since every kind of stream can carry that message. Raft refuses
	// this version of its protocol.
	pingProtocol = math.MaxUint8
)

func newRaftPing() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: pingProtocol}, Term: 1, PrevLogEntry: 1}
}

// answerPing answers an RPC if it is a ping, and reports whether it is.
func answerPing(rpc raft.RPC) bool {
	req, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || req.ProtocolVersion != pingProtocol {
		return false
	}
	rpc.Respond(&raft.AppendEntriesResponse{}, nil)
	return true
}

// keptStreams has the streams that have carried only pings since their last request. The zero value is ready.
type keptStreams struct {
	mu  sync.Mutex
	all map[streamKey]*keptStream
}

type keptStream struct {
	s         *stream
	pingEnded chan struct{} // is closed at the end of the last ping
}

// watch keeps a dialed stream alive while it is idle. ping must send a ping on the idle stream of that key, and wait
// for the answer.
func (k *keptStreams) watch(s *stream, key streamKey, ping, closeIdle func()) {
	s.watch(func(a activity) {
		switch {
		case a.unread == idlePingPeriods:
			k.startPing(s, key, ping)
		case a.unread >= idlePeriodsMax: // The pings use another stream.
			closeIdle()
		}
	})
}

func (k *keptStreams) startPing(s *stream, key streamKey, ping func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.all == nil {
		k.all = make(map[streamKey]*keptStream)
	}
	// Nobody takes the streams to a node that has moved or left.
	maps.DeleteFunc(k.all, func(_ streamKey, old *keptStream) bool { return !old.s.isOpen() })
	kept := &keptStream{s, make(chan struct{})}
	started := s.t.spawn(func() {
		defer close(kept.pingEnded)
		giveUp := time.AfterFunc(retirePeriods*watchPeriod, func() { _ = s.Close() })
		defer giveUp.Stop()
		ping()
	})
	if started {
		k.all[key] = kept
	}
}

func (k *keptStreams) take(key streamKey) *keptStream {
	k.mu.Lock()
	defer k.mu.Unlock()
	kept := k.all[key]
	delete(k.all, key)
	return kept
}

// request calls send, which makes an idempotent request on the idle stream of that key, or else on a new one.
//
// A kept stream may have died since its last ping, and the same fault may be the cause of the election. So the first
// request on that stream waits only about as long as a handshake takes. It is then repeated on a new stream.
func (k *keptStreams) request(key streamKey, send func() error) error {
	kept := k.take(key)
	if kept == nil {
		return send()
	}
	giveUp := time.AfterFunc(kept.s.dialTime+keptAnswerTime, func() { _ = kept.s.Close() })
	<-kept.pingEnded
	err := send()
	if gaveUp := !giveUp.Stop(); gaveUp && err != nil || errors.Is(err, ErrLost) {
		return send()
	}
	return err
}
