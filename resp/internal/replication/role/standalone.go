package role

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// At the standalone port every node is a master without replicas, whoever leads (docs/adr/0058). Its clients are never
// redirected, and stay connected when the leader changes.

// ErrSharded is the reply at the standalone port of a shard, which has only a part of the keys.
const ErrSharded = "ERR the standalone port serves no cluster of several shards: " +
	"connect a Redis Cluster client to the node's main port, " +
	"or use redoubt proxy 0.7 or later, with a login of its own and upgraded nodes"

// For returns the view from a client's port.
func (v *View) For(s *session.Session) *View {
	switch standalone := s.Standalone(); {
	case standalone && s.Secure:
		return &v.secureStandaloneView
	case standalone:
		return &v.standaloneView
	case s.Secure:
		return &v.secureView
	}
	return v
}

// Refusal words the error reply to a failed proposal for a client's port. Clients take a server that says READONLY for
// a replica, and some then stop writing to it, so the standalone port does not say that.
func Refusal(s *session.Session, text string) string {
	if s.Standalone() && wire.ErrorCode(text) == "READONLY" {
		return ErrNoLeader
	}
	return text
}

// Master reports whether this node presents itself as a master. None does during an import, when the source is the
// master.
func (v *View) Master() bool {
	return (v.backend.Leading() || v.standalone && !v.Witness) && !v.backend.Importing()
}

// CutOffTimeout is how long a node may be without a leader before it closes the clients of its standalone port. It
// outlasts an election.
const CutOffTimeout = 5 * time.Second

// DismissWhenCutOff closes the clients of the standalone port whenever this node has had no leader for CutOffTimeout,
// until ctx ends. The other nodes may be taking writes. A subscriber, a blocked client or one with a cache would not
// hear of them, and has no other way to notice.
func (v *View) DismissWhenCutOff(ctx context.Context, closeClients CloseClients) {
	const period = 500 * time.Millisecond
	// Periods are counted instead of time, so that a process that was frozen first gets to hear from its leader.
	for alone := time.Duration(0); tick.Sleep(ctx, period); {
		alone += period
		if up, _ := v.backend.LinkUp(); up {
			alone = 0
		}
		if alone > CutOffTimeout {
			v.cutOffAt.Store(new(time.Now()))
			closeClients((*session.Session).Standalone)
			alone = 0
		}
	}
}

// CutOffMillis returns the time since DismissWhenCutOff last closed the clients, rounded up, or 0 if it never has.
func (v *View) CutOffMillis() int64 {
	at := v.cutOffAt.Load()
	if at == nil {
		return 0
	}
	return time.Since(*at).Milliseconds() + 1
}
