package importer

import (
	"fmt"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// subscriberPingPeriod is the time between two pings on a subscribed connection. Without pings, a lost connection would
// look like a source at which nothing changes.
const subscriberPingPeriod = 10 * time.Second

// keyWatch learns from keyspace notifications which keys change at the source's masters. A scan needs that, because it
// gets no replication stream. The methods of a keyWatch must all be called from one goroutine.
type keyWatch struct {
	changes     changeSet
	subscribers []*subscriber
}

// subscriber is the subscribed connection to one master. It sends a ping only after the previous ping was answered, so
// each signal on the channel pong belongs to the latest ping.
type subscriber struct {
	conn *respclient.Conn
	pong chan struct{}
	// These two channels serve keyWatch.catchUp. First, catchUp closes finish, which asks the goroutine keepAlive for
	// one last ping. Then catchUp waits on finished, which keepAlive closes when that ping has been answered, or when
	// the connection has failed.
	finish, finished chan struct{}
	// failed is closed when the connection has failed, after the error has been stored in the changeSet.
	failed chan struct{}
}

// add takes a connection that has already subscribed, and records its notifications in the background. That goes on
// until the connection is closed or times out, which puts an error into w.changes.
func (w *keyWatch) add(conn *respclient.Conn) {
	conn.Timeout = psync.ReplTimeout
	s := &subscriber{
		conn: conn, pong: make(chan struct{}, 1),
		finish: make(chan struct{}), finished: make(chan struct{}), failed: make(chan struct{}),
	}
	w.subscribers = append(w.subscribers, s)
	go s.keepAlive()
	go func() {
		defer close(s.failed)
		err := s.listen(&w.changes)
		w.changes.fail(fmt.Errorf("keyspace notifications: %w", err))
	}()
}

// catchUp waits until w.changes has either all notifications that the masters have published so far, or an error. It
// pings each master: the reply comes after all earlier notifications on that connection, and so proves that they have
// arrived. catchUp may be called only once.
func (w *keyWatch) catchUp() {
	for _, s := range w.subscribers {
		close(s.finish)
	}
	for _, s := range w.subscribers {
		<-s.finished
	}
}

func (s *subscriber) keepAlive() {
	defer close(s.finished)
	for {
		select {
		case <-time.After(subscriberPingPeriod):
			s.ping()
		case <-s.finish:
			s.ping()
			return
		case <-s.failed:
			return
		}
	}
}

func (s *subscriber) ping() {
	if s.conn.Send("PING") != nil {
		_ = s.conn.Close() // The goroutine that reads the connection then fails, and reports the error.
	}
	select {
	case <-s.pong:
	case <-s.failed:
	}
}

// listen adds the key of each notification to the set changes, until the connection fails. Any other message counts as
// the reply to a ping, even an error: if the master refuses PING, the refusal still comes after all earlier
// notifications.
func (s *subscriber) listen(changes *changeSet) error {
	for {
		v, err := s.conn.Receive()
		if err != nil {
			return err
		}
		if words := v.Strings(); len(words) > 0 && words[0] == "pmessage" {
			if err := changes.recordEvent(words); err != nil {
				return err
			}
			continue
		}
		select {
		case s.pong <- struct{}{}:
		default:
		}
	}
}
