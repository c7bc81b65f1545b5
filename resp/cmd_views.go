package resp

import (
	"cmp"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/commands/clientcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/infocmd"
	"github.com/redoubtdb/redoubt/resp/internal/observe/slotuse"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/netpoll"
)

// connView implements the interfaces through which families see a connection. The contracts are with those interfaces.
type connView struct{ *conn }

func (v connView) Login(command, user, pass []byte) bool { return v.login(command, user, pass) }
func (v connView) EnforceACL()                           { v.srv.enforceACL(v.conn) }
func (v connView) TakePushes()                           { v.takePushes(noLimit) }
func (v connView) Reset()                                { v.takePushes(noLimit); v.resetSession() }
func (v connView) PublishCall(args [][]byte)             { v.publishCall(args) }
func (v connView) CloseAfterReply()                      { v.closeAfterReply() }
func (v connView) SendAll() bool                         { return v.sendAll() }
func (v connView) SetWriteTimeout(d time.Duration)       { v.setWriteTimeout(d) }
func (v connView) BeginBlocked(millis int64)             { v.beginBlocked(millis, nil) }
func (v connView) EndBlocked()                           { v.endBlocked() }
func (v connView) WakeBlocked()                          { v.wakeBlocked() }
func (v connView) SendPushes()                           { v.sendPushesWhileBlocked() }
func (v connView) Propose(p *command.Proposal)           { v.propose(p) }

func (v connView) Failure(text string) string {
	return v.outage.Word(v.srv.roles.ExplainRefusal(role.Refusal(&v.Session, text)))
}

func (v connView) ViewWithRetry(leaderClock bool, view func(command.ReadOptions) bool) error {
	return v.viewWithRetry(leaderClock, view)
}

func (v connView) ConfirmAndView(view func(command.ReadOptions) bool) error {
	return v.confirmAndView(view)
}

func (v connView) Socket() clientcmd.Socket {
	sending, chunks, queued := v.sock.Out.Stats()
	pushes, pushBytes := v.pushes.Stats()
	return clientcmd.Socket{
		Descriptor: netpoll.Descriptor(v.sock.Raw), Writing: v.sock.Out.Active.Load(), SendingBytes: sending,
		Queued: int64(chunks + pushes), QueuedBytes: queued + pushBytes, Memory: connBaseBytes + v.memory(),
		BytesIn: v.sock.BytesIn.Load(), BytesOut: v.sock.BytesOut.Load(),
	}
}

func (v connView) BecomeReplica(id string, has int64, legacy bool) {
	v.handoff = func() { serveReplica(v.conn, id, has, legacy) }
}

func clientOf(c *conn) clientcmd.Client {
	return clientcmd.Client{Session: &c.Session, Conn: connView{c}, Writer: c.w}
}

// serverView implements the interfaces through which families see all clients. Those that are closing are left out.
type serverView struct{ srv *Server }

func (v serverView) Find(id int64) (clientcmd.Client, bool) {
	v.srv.life.mu.Lock()
	defer v.srv.life.mu.Unlock()
	if c := v.srv.life.conns[id]; c != nil && !c.hidden() {
		return clientOf(c), true
	}
	return clientcmd.Client{}, false
}

func (v serverView) All() (all []clientcmd.Client) {
	v.srv.forEachConn(func(c *conn) {
		if !c.hidden() {
			all = append(all, clientOf(c))
		}
	})
	age := func(c clientcmd.Client) int64 { return v.srv.life.ids.ClusterID(c.Session.ID()) }
	slices.SortFunc(all, func(a, b clientcmd.Client) int { return cmp.Compare(age(a), age(b)) })
	return all
}

func (v serverView) Summary() info.Clients {
	s := v.srv
	var sum infocmd.Tally
	sum.Tracking = s.events.Tracker.Stats().Clients
	sum.Max = int(s.live.maxclients.Int())
	s.forEachConn(func(c *conn) {
		if !c.hidden() && !c.InProcess { // The console does not count itself.
			sum.Add(&c.Session, c.sock.Out.Bytes.Load()+c.pushes.Bytes.Load())
		}
	})
	sum.Blocked += int(s.pauses.Held())
	return sum.Clients
}

func (v serverView) Bytes() int64 {
	v.srv.life.mu.Lock()
	defer v.srv.life.mu.Unlock()
	return int64(len(v.srv.life.conns))*connBaseBytes + v.srv.memory.Used.Load()
}

func (v serverView) SlotUse() slotuse.Report {
	var connected []slotuse.Client
	for _, c := range v.All() {
		flags, target := v.srv.events.Tracker.Describe(c.Writer)
		connected = append(connected, slotuse.Client{Session: c.Session, Tracks: flags != "", Redirects: target > 0})
	}
	return v.srv.router.SlotUse.Report(connected)
}

func (v serverView) PasswordUse(user string) loginuse.Report {
	report := v.srv.users.PasswordUse(v.srv.sessions, user)
	report.Node, _, _ = v.srv.roles.Leadership()
	return report
}

func (v serverView) ResetStats() {
	s := v.srv
	s.stats.Reset()
	s.users.Log.ResetDenials()
	s.resetSlotStats()
	s.router.SlotUse.Reset()
	s.stats.ImportedBase.Store(s.backend.ImportedBytes())
}
