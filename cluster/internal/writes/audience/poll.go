// Package audience finds out whether messages may bypass the log, because no other node would do anything with them
// (docs/adr/0018).
//
// The leader asks every member after the messages have arrived. If all of them are in its term and have no listener,
// the messages concern the leader's subscribers alone, and the answers confirm its leadership as those of a read do.
package audience

import (
	"encoding/binary"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/transport"
)

const (
	// Patience is how long a poll may hold up the proposer.
	Patience = 10 * time.Millisecond
	// After a poll that failed, messages take the log for a pause that doubles within these bounds.
	pauseMin = 50 * time.Millisecond
	pauseMax = 10 * time.Second
)

// AppendAnswer appends a member's answer: its term if it has no listener, and otherwise 0, which is no leader's term.
func AppendAnswer(dst []byte, term uint64, listens bool) []byte {
	if listens {
		term = 0
	}
	return binary.LittleEndian.AppendUint64(dst, term)
}

// Poll belongs to one goroutine. The zero value is ready.
type Poll struct {
	pause    time.Duration
	resumeAt time.Time
}

// Due reports whether a poll is worth its round trip.
func (p *Poll) Due() bool { return !time.Now().Before(p.resumeAt) }

// Empty reports whether all members answer in time that they are in term and have no listener. A member that does not
// know the question counts as a listener. deadline ends the calls that are late.
func (p *Poll) Empty(net peerrpc.Network, members []transport.Target, term uint64, deadline time.Time) bool {
	if ask(net, members, term, deadline) {
		p.pause = 0
		return true
	}
	p.pause = min(max(2*p.pause, pauseMin), pauseMax)
	p.resumeAt = time.Now().Add(p.pause)
	return false
}

func ask(net peerrpc.Network, members []transport.Target, term uint64, deadline time.Time) bool {
	answers := make(chan bool, len(members))
	for _, to := range members {
		net.Go(to, peerrpc.MethodAudience, nil, deadline, func(resp []byte, _ transport.Identity, err error) {
			answers <- err == nil && len(resp) == 8 && binary.LittleEndian.Uint64(resp) == term
		})
	}
	late := time.NewTimer(Patience)
	defer late.Stop()
	for range members {
		select {
		case empty := <-answers:
			if !empty {
				return false
			}
		case <-late.C:
			return false
		}
	}
	return true
}
