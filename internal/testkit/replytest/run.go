package replytest

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Conn is a connection to a Target.
type Conn interface {
	// Do sends a command. An error reply is a Value.
	Do(args ...string) (respclient.Value, error)
	Close() error
}

// ServerConn is a Conn to a real server. It supports SEND and RECEIVE, and its clock runs in real time.
type ServerConn interface {
	Send(args ...string) error
	Receive() (respclient.Value, error)
}

// Target is what a script runs against.
type Target interface {
	// Open opens a connection in database 0 that speaks RESP2.
	Open() (Conn, error)
	// Wait lets time pass.
	Wait(d time.Duration)
}

// Difference describes a reply that the script did not expect.
type Difference struct {
	Script    string
	Line      int
	Command   string
	Want, Got string
}

func (d Difference) String() string {
	return fmt.Sprintf("%s:%d: %s\n\twant %s\n\tgot  %s", d.Script, d.Line, d.Command, d.Want, d.Got)
}

// Result is the outcome of a run.
type Result struct {
	Differences []Difference
	// Rewritten is the script with the replies of this run.
	Rewritten []byte
}

const (
	scanAll      = "scanall"
	send         = "send"
	receive      = "receive"
	scanPagesMax = 100000
	connDefault  = "a"
)

// runner is the state of one run.
type runner struct {
	target Target
	conns  map[string]Conn
	conn   Conn
	name   string                 // of conn
	sent   map[string]chan answer // pending replies of blocking commands, by connection
}

type answer struct {
	v   respclient.Value
	err error
}

// Run runs the script from empty databases. An error means that it could not be run to its end.
func (s *Script) Run(t Target) (Result, error) {
	r := &runner{target: t, conns: map[string]Conn{}, sent: map[string]chan answer{}}
	defer r.close()
	var res Result
	start := time.Now()
	err := r.open(connDefault)
	if err == nil {
		_, err = r.conn.Do("FLUSHALL")
	}
	var out strings.Builder
	for i := range s.steps {
		if err != nil {
			break
		}
		st := &s.steps[i]
		out.WriteString(st.text + "\n")
		if !st.replies() {
			err = r.runDirective(st)
			continue
		}
		var got string
		if got, err = r.reply(st); err != nil {
			err = fmt.Errorf("%s:%d: %w", s.Name, st.line, err)
			break
		}
		if _, realTime := r.conn.(ServerConn); realTime && st.mask == "seconds" && withinElapsed(got, st.want, time.Since(start)) {
			got = st.want
		}
		out.WriteString(got + "\n")
		if got != st.want {
			res.Differences = append(res.Differences, Difference{s.Name, st.line, st.text, st.want, got})
		}
	}
	res.Rewritten = []byte(out.String())
	return res, err
}

func (r *runner) close() {
	for _, c := range r.conns {
		_ = c.Close()
	}
}

func (r *runner) open(name string) error {
	c := r.conns[name]
	if c == nil {
		var err error
		if c, err = r.target.Open(); err != nil {
			return fmt.Errorf("open connection %s: %w", name, err)
		}
		r.conns[name] = c
	}
	r.conn, r.name = c, name
	return nil
}

// runDirective executes a step that has no reply.
func (r *runner) runDirective(st *step) error {
	switch st.kind {
	case stepConn:
		return r.open(st.name)
	case stepWait:
		r.target.Wait(st.wait)
	case stepProto:
		return r.must("HELLO", strconv.Itoa(st.n))
	case stepDB:
		return r.must("SELECT", strconv.Itoa(st.n))
	case stepSend:
		return r.send(st.args)
	case stepBlocked:
		return r.awaitBlocked(st.n)
	}
	return nil
}

// send runs a blocking command on a goroutine, which ends when the connection closes at the latest. Only a Listener can
// block, so other connections run the command synchronously.
func (r *runner) send(args []string) error {
	if r.sent[r.name] != nil {
		return fmt.Errorf("connection %s waits for a reply", r.name)
	}
	c, got := r.conn, make(chan answer, 1)
	r.sent[r.name] = got
	do := func() {
		v, err := c.Do(args...)
		got <- answer{v, err}
	}
	if _, listens := c.(ServerConn); !listens {
		do()
		return nil
	}
	go do()
	return nil
}

// awaitTimeout limits the wait of @blocked and @await.
const awaitTimeout = 20 * time.Second

// awaitBlocked polls INFO on a separate connection until n clients are blocked.
func (r *runner) awaitBlocked(n int) error {
	c, err := r.target.Open()
	if err != nil {
		return err
	}
	defer func() { _ = c.Close() }()
	want := fmt.Sprintf("blocked_clients:%d\r\n", n)
	for end := time.Now().Add(awaitTimeout); ; time.Sleep(time.Millisecond) {
		v, err := c.Do("INFO", "clients")
		if err != nil || v.Str == "" || strings.Contains(v.Str, want) { // a target without INFO never blocks
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("no %d clients block: %s", n, v.Str)
		}
	}
}

// await returns the reply to the blocking command on the named connection.
func (r *runner) await(name string) (respclient.Value, error) {
	got := r.sent[name]
	if got == nil {
		return respclient.Value{}, fmt.Errorf("connection %s waits for no reply", name)
	}
	delete(r.sent, name)
	select {
	case a := <-got:
		return a.v, a.err
	case <-time.After(awaitTimeout):
		return respclient.Value{}, fmt.Errorf("no reply on connection %s", name)
	}
}

func (r *runner) must(args ...string) error {
	v, err := r.conn.Do(args...)
	if err == nil && v.IsError() {
		err = fmt.Errorf("%s: %s", strings.Join(args, " "), v.Str)
	}
	return err
}

func (r *runner) reply(st *step) (string, error) {
	var v respclient.Value
	var err error
	l, listens := r.conn.(ServerConn)
	if st.kind == stepAwait {
		v, err = r.await(st.name)
		return masked(v, st.mask), err
	}
	switch name := strings.ToLower(st.args[0]); {
	case r.sent[r.name] != nil:
		err = fmt.Errorf("connection %s waits for a reply", r.name)
	case name == scanAll:
		v, err = r.scanAll(st.args[1:])
	case name == send && listens:
		return "(sent)", l.Send(st.args[1:]...)
	case name == receive && listens:
		v, err = l.Receive()
	default:
		v, err = r.conn.Do(st.args...)
	}
	if err != nil {
		return "", err
	}
	return masked(v, st.mask), nil
}

// scanAll follows the cursor to its end.
func (r *runner) scanAll(options []string) (respclient.Value, error) {
	seen := map[string]bool{}
	cursor := "0"
	for page := 0; ; page++ {
		v, err := r.conn.Do(append([]string{"SCAN", cursor}, options...)...)
		if err != nil || v.IsError() {
			return v, err
		}
		if len(v.Elems) != 2 || page == scanPagesMax {
			return v, fmt.Errorf("page %d of SCAN: %s", page, Render(v))
		}
		for _, k := range v.Elems[1].Elems {
			seen[k.Str] = true
		}
		if cursor = v.Elems[0].Str; cursor == "0" {
			break
		}
	}
	out := respclient.Value{Kind: respclient.Array}
	for _, k := range slices.Sorted(maps.Keys(seen)) {
		out.Elems = append(out.Elems, respclient.Value{Kind: respclient.Bulk, Str: k})
	}
	return out, nil
}
