package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// session is the per-connection state that RESET clears.
type session struct {
	access
	db int
	// usedKeys is set once the client has sent a command with keys. crossSlotCounted is set from counting the current
	// command until its end, because it may be checked several times.
	usedKeys, crossSlotCounted bool
	// dirty is set if a command inside MULTI was rejected, so that EXEC will fail.
	inMulti, dirty bool
	queue          []queuedCall
	queueBytes     int64 // the memory of queue
	queueEntry     int64 // the size of queue in a log entry
	watches        []command.Watch
	watched        map[watchedKey]struct{} // the keys of watches
	watchBytes     int64
	reply          replyMode
	// consistency overrides the setting read-consistency unless it is empty.
	consistency string
	// executing is set during EXEC, when commands must not block.
	executing bool
	// relaying is set if the batch holds messages to be relayed to the leader.
	relaying bool
	// caching is set by CLIENT CACHING for the next command or transaction. cachesAll tracks every read of a
	// transaction that changes its tracking options midway.
	caching, cachesAll bool
	// readOnly is set by READONLY, and lets a follower serve reads that it would redirect. redirects is set by CLIENT
	// CAPA redirect.
	readOnly, redirects bool
	// scripts is the current read, if it runs scripts.
	scripts *scriptRead
	// quit closes the connection once the replies have been sent.
	quit bool
}

type watchedKey struct {
	db  int
	key string
}

// queuedCall is a command inside MULTI, copied from the read buffer.
type queuedCall struct {
	spec *command.Spec
	args [][]byte
	// denied replaces the command's reply if its permission was revoked before EXEC.
	denied string
}

// replyMode is CLIENT REPLY.
type replyMode uint8

const (
	replyOn replyMode = iota
	replyOff
	replySkipNext // the next command's reply is dropped
	replySkip     // the current command's reply is dropped
)

func (c *conn) resetSession() {
	c.session = session{}
	c.setDefaultUser()
	c.w.SetProtocol(wire.RESP2)
	c.rd.SetQueued(0)
	c.publishSession()
}

// publishSession makes the session's state visible to CLIENT LIST.
func (c *conn) publishSession() {
	c.shared.db.Store(int64(c.db))
	c.shared.readOnly.Store(c.readOnly)
	c.shared.redirects.Store(c.redirects)
	multi := int64(-1)
	if c.inMulti {
		multi = int64(len(c.queue))
	}
	c.shared.multi.Store(multi)
	if len(c.watches) == 0 {
		c.shared.watches.Store(nil)
	} else {
		watches := c.watches // The elements are never modified, so they can be shared.
		c.shared.watches.Store(&watches)
	}
	c.shared.proto.Store(int64(c.w.Protocol()))
}
