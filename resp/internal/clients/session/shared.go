package session

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// Shared is the part of a Session that any goroutine may use, for example for CLIENT LIST and CLIENT KILL.
type Shared struct {
	Created time.Time // never changes

	// Mu guards the names that the client has given itself.
	Mu                    sync.Mutex
	Name, LibName, LibVer string

	Who      Who
	LastUsed atomic.Int64 // unix nanoseconds
	LastCmd  atomic.Pointer[command.Spec]
	Commands atomic.Int64 // how many were executed

	// Session.Publish sets these. Multi is the length of the transaction's queue, or -1.
	DB, Multi, Proto    atomic.Int64
	Watches             atomic.Pointer[[]command.Watch] // nil if there are none
	ReadOnly, Redirects atomic.Bool

	Buffers Buffers

	Closed    atomic.Bool // the connection has ended
	Closing   atomic.Bool // close after replying to what has arrived
	Killed    atomic.Bool // execute nothing more
	SawLeader atomic.Bool // this node led at some time during the connection
	Role      KnownRole

	Blocked atomic.Bool
	Timed   atomic.Bool // blocked with a timeout
	HungUp  atomic.Bool // the client disconnected while blocked
	// Unblock is 0, UnblockTimeout or UnblockError.
	Unblock atomic.Uint32

	NoEvict, NoTouch    atomic.Bool
	Monitoring, Replica atomic.Bool
	ProxyFor            Application
}

// Application is what a proxy has said about the client that it stands for.
type Application struct {
	Addr string // Shared.Mu guards it.
	// Remote is set for good if that client is on another machine.
	Remote atomic.Bool
	// Marks is set by REDOUBT LINK MARKS and RESUME.
	Marks atomic.Bool
	// Stated is set for good by the first REDOUBT LINK.
	Stated atomic.Bool
	// Routing is nil unless the proxy can route to shards. Owning is that of the current command's link.Rules.
	Routing atomic.Pointer[Routing]
	Owning  atomic.Uint64
	// About is that of clientuse.Proxy.
	About atomic.Pointer[link.About]
	// Idle is nil until the proxy has named its idle clients with REDOUBT LINK IDLE.
	Idle atomic.Pointer[[]loginuse.Idle]
	// AskedInfo is set by the first REDOUBT LINK INFO.
	AskedInfo atomic.Bool
	// Cancels is set on the connection through which a proxy cancels writes. That connection borrows the login of a
	// client and keeps it after the client has left, so it is no sign that the password is still needed.
	Cancels atomic.Bool
	// OwnProtocol is the command, such as MONITOR, since which the proxy passes the connection on unseen, or nil.
	OwnProtocol atomic.Pointer[command.Spec]
}

// KnownRole is what a client has learned of its node's role.
type KnownRole struct {
	ToldMaster, ToldReplica atomic.Bool // which role it was told last, if any
	ReadAtFollower          atomic.Bool // it has made a follower read
	// Writes is set once it has sent a command that may need the log, so that it needs to know the leader.
	Writes atomic.Bool
	// Spared is set if it has stayed connected, as a subscriber, when this node lost leadership.
	Spared atomic.Bool
}

// The ways in which CLIENT UNBLOCK ends a wait.
const (
	UnblockTimeout = 1 + iota
	UnblockError
)

// Buffers are the sizes of a client's buffers in bytes, as its owner last published them.
type Buffers struct {
	Query, QueryCap atomic.Int64 // input that has not been executed, and the capacity of its buffer
	Args            atomic.Int64 // the arguments of the current command
	Queued          atomic.Int64 // the transaction's queue
	Reply, Peak     atomic.Int64 // the capacity of the Writer, and the most that it has been
}

// Disconnected reports whether a blocked client has hung up or was killed. It gets no reply then.
func (sh *Shared) Disconnected() bool { return sh.HungUp.Load() || sh.Killed.Load() }

// Watched returns the keys that the client watches.
func (sh *Shared) Watched() []command.Watch {
	if watches := sh.Watches.Load(); watches != nil {
		return *watches
	}
	return nil
}

// Who says as whom a client has got in, and how.
type Who struct {
	// User is replaced after an ACL change.
	User atomic.Pointer[acl.User]
	// Login is nil unless the client has got in with a password, or for lack of one.
	Login atomic.Pointer[Login]
	// Password is nil unless the client is logged in with one of its user's passwords.
	Password atomic.Pointer[auth.Credential]
}
