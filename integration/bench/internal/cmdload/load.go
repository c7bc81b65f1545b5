package cmdload

import (
	"cmp"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Load is a row with its connections to one server. One goroutine at a time may use it.
type Load struct {
	row     Row
	addr    string
	counter atomic.Int64
	clients []*client
	// bystanders are the idle connections and the subscribers. readers discard the messages that the subscribers get.
	bystanders []*respclient.Conn
	readers    sync.WaitGroup
}

// Prepare deletes all data of the server at addr, runs the row's setup and opens its connections.
func (r Row) Prepare(addr string) (*Load, error) {
	l := &Load{row: r, addr: addr}
	for _, step := range []func() error{l.setUp, l.connectClients, l.connectBystanders} {
		if err := step(); err != nil {
			l.Close()
			return nil, err
		}
	}
	return l, nil
}

func (l *Load) setUp() error {
	c, err := l.newClient(0)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	if _, err := respclient.Check(c.conn.Do("FLUSHALL")); err != nil {
		return err
	}
	for _, source := range l.row.scripts {
		if _, err := respclient.Check(c.conn.Do("SCRIPT", "LOAD", source)); err != nil {
			return err
		}
	}
	return c.runPipeline(l.row.setup, []int{0})
}

func (l *Load) newClient(number int) (*client, error) {
	conn, err := dial(l.addr)
	if err != nil {
		return nil, err
	}
	return &client{encoder: encoder{number: number, counter: &l.counter}, conn: conn, needsIDs: l.row.needsIDs}, nil
}

func (l *Load) connectClients() error {
	for number := range l.row.Conns {
		c, err := l.newClient(number)
		if err != nil {
			return err
		}
		l.clients = append(l.clients, c)
	}
	return nil
}

func (l *Load) connectBystanders() error {
	for range l.row.idle {
		if _, err := l.addBystander("PING"); err != nil {
			return err
		}
	}
	for range l.row.subscribers {
		conn, err := l.addBystander("SUBSCRIBE", "news")
		if err != nil {
			return err
		}
		l.readers.Go(func() { _, _ = io.Copy(io.Discard, conn) }) // Close ends it with an error.
	}
	return nil
}

func (l *Load) addBystander(command ...string) (*respclient.Conn, error) {
	conn, err := dial(l.addr)
	if err != nil {
		return nil, err
	}
	l.bystanders = append(l.bystanders, conn)
	_, err = respclient.Check(conn.Do(command...))
	return conn, err
}

// Close closes all connections.
func (l *Load) Close() {
	for _, c := range l.clients {
		_ = c.conn.Close()
	}
	for _, conn := range l.bystanders {
		_ = conn.Close()
	}
	l.readers.Wait()
}

// idleFactor lengthens the run of a row without connections, which has to see several of a server's timers.
const idleFactor = 4

// Run sends operations for about the time d, at least one pipeline on each connection. It returns their number and the
// time that they took. After an error, which may be a respclient.ReplyError, the Load can only be closed.
func (l *Load) Run(d time.Duration) (operations float64, took time.Duration, err error) {
	began := time.Now()
	if len(l.clients) == 0 {
		time.Sleep(idleFactor * d)
		took = time.Since(began)
		return took.Seconds(), took, nil
	}
	var pipelines atomic.Int64
	var drivers sync.WaitGroup
	errs := make([]error, len(l.clients))
	for i, c := range l.clients {
		drivers.Go(func() { errs[i] = l.drive(c, began.Add(d), &pipelines) })
	}
	drivers.Wait()
	return float64(pipelines.Load()) * float64(l.row.Pipeline), time.Since(began), cmp.Or(errs...)
}

// drive sends the pipelines of one connection until end, and counts them.
func (l *Load) drive(c *client, end time.Time, pipelines *atomic.Int64) error {
	keys := make([]int, l.row.Pipeline)
	for {
		if l.row.reconnects {
			if err := c.reconnect(l.addr); err != nil {
				return err
			}
		}
		for i := range keys {
			keys[i] = rand.Int()
		}
		if err := c.runPipeline(l.row.operation, keys); err != nil {
			return err
		}
		pipelines.Add(1)
		if time.Now().After(end) {
			return nil
		}
	}
}
