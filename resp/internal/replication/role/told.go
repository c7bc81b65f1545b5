package role

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

// Many libraries read a node's role only when they connect. Sentinel therefore closes the clients of a replica that it
// promotes, and so does a node whose role has changed. Our own tools never meet this, because they do not keep a
// connection on which they have asked a follower for its role.

// readerGracePeriod is how long clients that read from a follower may stay after it has become the leader.
const readerGracePeriod = time.Second

// NoteAsked must be called before a client that has asked for this node's role is told it.
func (v *View) NoteAsked(s *session.Session) {
	master := v.Master()
	s.Shared.Role.ToldMaster.Store(master)
	s.Shared.Role.ToldReplica.Store(!master)
}

// NoteMentioned is NoteAsked for a reply that has the role among other things, as HELLO's does. That does not count
// where followers forward writes, since the clients of such nodes are meant to stay connected.
func (v *View) NoteMentioned(s *session.Session) {
	if !v.Forwards() {
		v.NoteAsked(s)
	}
}

// DismissMisinformed closes the clients of a leader that were told another role than it has now. It must be called
// after an election, and when an import begins or ends.
func (v *View) DismissMisinformed(ctx context.Context, closeClients CloseClients) {
	if !tick.Sleep(ctx, SettleTime) {
		return
	}
	v.dismissAtLeader(ctx, closeClients, func(s *session.Session) bool {
		if s.ReceivesPushes() || s.Shared.Replica.Load() || s.InProcess {
			return false
		}
		if v.Master() {
			return s.Shared.Role.ToldReplica.Load()
		}
		return s.Shared.Role.ToldMaster.Load()
	})
}

// DismissReaders closes the clients that read from this node while it was a follower, if it still leads after a grace
// period, so that they find another follower.
func (v *View) DismissReaders(ctx context.Context, closeClients CloseClients) {
	if tick.Sleep(ctx, readerGracePeriod) && !v.Forwards() {
		v.dismissAtLeader(ctx, closeClients, func(s *session.Session) bool {
			return s.Shared.Role.ReadAtFollower.Load() && !s.OnlySubscribes()
		})
	}
}

// dismissAtLeader closes clients of the main port all at once, when no write is in flight. Cluster clients stay,
// because they get MOVED.
func (v *View) dismissAtLeader(ctx context.Context, closeClients CloseClients, which func(*session.Session) bool) {
	leaves := func(s *session.Session) bool { return OnDataPort(s) && which(s) }
	if !v.backend.Leading() || v.ClusterMode() || !closeClients.wouldClose(leaves) {
		return
	}
	defer v.holdAtLeader.Store(false)
	v.quiesceWrites(ctx, &v.holdAtLeader)
	if v.backend.Leading() {
		closeClients(leaves)
	}
}

// wouldClose reports whether which selects any client, and closes none.
func (closeClients CloseClients) wouldClose(which func(*session.Session) bool) (found bool) {
	closeClients(func(s *session.Session) bool {
		found = found || which(s)
		return false
	})
	return found
}
