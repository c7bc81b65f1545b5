package compat

import (
	"errors"
	"fmt"
	"hash"
	"hash/fnv"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const (
	crowdSeeds   = 6
	crowdClients = 6
	crowdSteps   = 60 // per seed
	// crowdTimeout is how long both servers may take to agree.
	crowdTimeout = 15 * time.Second
	crowdPoll    = 2 * time.Millisecond
)

// TestCrowdRedisAlone validates the test itself: two Redis servers must not differ.
func TestCrowdRedisAlone(t *testing.T) {
	testenv.FullOnly(t, "TestCrowd")
	t.Parallel()
	testCrowds(t, oracle.StartRedis(t), oracle.StartRedis(t))
}

// TestCrowd runs the same random clients against Redis and Redoubt. They block, disconnect, get killed, stop reading
// and send partial commands. After each step the servers must converge on the same replies, closed connections and
// data.
func TestCrowd(t *testing.T) {
	t.Parallel()
	testCrowds(t, oracle.StartRedis(t), testnode.Start(t))
}

func testCrowds(t *testing.T, oracle, subject string) {
	for seed := range randomSeedsOf(crowdSeeds) {
		p := &scenario{timingOut: -1, rng: rand.New(rand.NewPCG(seed, 3)), redis: newCrowd(t, oracle), redoubt: newCrowd(t, subject)}
		diff := p.run()
		p.redis.end()
		p.redoubt.end()
		if diff != "" {
			t.Errorf("seed %d: %s", seed, diff)
		}
	}
}

// crowd holds the clients of one server.
type crowd struct {
	t       *testing.T
	addr    string
	control *respclient.Conn
	clients [crowdClients]*crowdClient
}

// crowdClient is a connection with a goroutine that reads its replies.
type crowdClient struct {
	nc     *net.TCPConn
	id     string        // CLIENT ID
	paused chan struct{} // if not nil, reading is paused until it is closed
	done   chan struct{} // closed when the reading goroutine has ended
	left   bool          // the client has disconnected, so the amount that it received is nondeterministic

	mu       sync.Mutex
	sum      hash.Hash64 // covers all received bytes
	received int
	tail     string // the last received bytes
	closed   bool   // by the server
}

func newCrowd(t *testing.T, addr string) *crowd {
	c := &crowd{t: t, addr: addr, control: talk.Dial(t, addr)}
	talk.MustDo(t, c.control, "FLUSHALL")
	talk.MustDo(t, c.control, "SET", "big", strings.Repeat("v", 100_000))
	talk.MustDo(t, c.control, "XGROUP", "CREATE", "s", "g", "$", "MKSTREAM")
	for i := range c.clients {
		c.join(i)
	}
	return c
}

func (c *crowd) join(i int) {
	c.t.Helper()
	nc, err := net.Dial("tcp", c.addr)
	testenv.Must(c.t, err)
	v := talk.MustDo(c.t, respclient.NewConn(nc), "CLIENT", "ID")
	_ = nc.SetDeadline(time.Time{})
	g := &crowdClient{nc: nc.(*net.TCPConn), id: v.Text(), done: make(chan struct{}), sum: fnv.New64a()}
	_ = g.nc.SetReadBuffer(64 << 10)
	c.clients[i] = g
	go g.readLoop()
}

func (c *crowd) end() {
	for i := range c.clients {
		c.leave(i)
	}
	_ = c.control.Close()
}

// leave closes a connection.
func (c *crowd) leave(i int) {
	g := c.clients[i]
	g.left = true
	_ = g.nc.Close()
	g.resumeReading()
	<-g.done
}

func (g *crowdClient) readLoop() {
	defer close(g.done)
	buf := make([]byte, 64<<10)
	for {
		n, err := g.nc.Read(buf)
		g.mu.Lock()
		_, _ = g.sum.Write(buf[:n])
		g.received += n
		g.tail += string(buf[:n])
		g.tail = g.tail[max(0, len(g.tail)-300):]
		g.closed = err != nil && !errors.Is(err, os.ErrDeadlineExceeded)
		closed, deaf := g.closed, g.paused
		g.mu.Unlock()
		if closed {
			return
		}
		if deaf != nil {
			<-deaf
		}
	}
}

// pauseReading makes the client leave its replies in the socket.
func (g *crowdClient) pauseReading() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.paused = make(chan struct{})
	_ = g.nc.SetReadDeadline(time.Unix(1, 0))
}

func (g *crowdClient) resumeReading() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.paused != nil {
		_ = g.nc.SetReadDeadline(time.Time{})
		close(g.paused)
		g.paused = nil
	}
}

// crowdKeys are the commands that read all data that the clients can change.
var crowdKeys = [][]string{
	{"LRANGE", "q", "0", "-1"}, {"LRANGE", "w", "0", "-1"}, {"ZRANGE", "z", "0", "-1", "WITHSCORES"}, {"XLEN", "s"}, {"XLEN", "t"},
	{"XPENDING", "s", "g", "-", "+", "1000"}, {"MGET", "own:0", "own:1", "own:2", "own:3", "own:4", "own:5"}, {"PUBSUB", "NUMSUB", "ch"},
}

// crowdState is the observable state of a server and its clients.
type crowdState struct {
	clients [crowdClients]string
	lists   [crowdClients]map[string]string // the fields of CLIENT LIST, or nil if the client is not listed
	keys    string
}

func (c *crowd) state() (s crowdState) {
	c.t.Helper()
	listed := map[string]map[string]string{}
	for line := range strings.Lines(talk.MustDo(c.t, c.control, "CLIENT", "LIST").Str) {
		fields := map[string]string{}
		for f := range strings.FieldsSeq(line) {
			name, value, _ := strings.Cut(f, "=")
			fields[name] = value
		}
		listed[fields["id"]] = fields
	}
	for _, call := range crowdKeys {
		v := talk.MustDo(c.t, c.control, call...)
		if call[0] == "XPENDING" {
			for i := range v.Elems {
				v.Elems[i].Elems = slices.Delete(v.Elems[i].Elems, 2, 3) // the idle time
			}
		}
		s.keys += fmt.Sprintf("%s %s: %s\n", call[0], call[1], replytest.Render(v))
	}
	for i, g := range c.clients {
		f := listed[g.id]
		s.lists[i] = f
		flags := strings.Map(func(r rune) rune {
			if strings.ContainsRune("bxPd", r) {
				return r
			}
			return -1
		}, f["flags"])
		s.clients[i] = fmt.Sprintf("there %t, flags %s, sub %s", f != nil, flags, f["sub"])
		if !strings.Contains(flags, "d") { // Redis stops queueing once a watched key has changed
			s.clients[i] += ", multi " + f["multi"]
		}
		g.mu.Lock()
		if g.paused == nil && !g.left {
			s.clients[i] += fmt.Sprintf(", closed %t, told %d bytes, %x, %q", g.closed, g.received, g.sum.Sum64(), g.tail)
		}
		g.mu.Unlock()
	}
	return s
}

// scenario runs one random sequence of steps on both servers.
type scenario struct {
	rng            *rand.Rand
	redis, redoubt *crowd
	now            crowdState // the state on which the servers last agreed
	steps          []string
	elements       int
	timingOut      int                // the client that is blocked with a short timeout, or -1
	gone           [crowdClients]bool // the client has closed or half-closed its connection
	unsent         [crowdClients][]byte
}

func (p *scenario) run() string {
	for range crowdSteps {
		if diff := p.agree(); diff != "" {
			return diff
		}
		p.step()
	}
	for i := range crowdClients {
		p.both(func(c *crowd) { c.clients[i].resumeReading() })
	}
	return p.agree()
}

func (p *scenario) both(f func(c *crowd)) {
	f(p.redis)
	f(p.redoubt)
}

// agree waits until both servers are in the same state. On timeout it returns a description of the difference.
func (p *scenario) agree() string {
	var other crowdState
	for limit := time.Now().Add(crowdTimeout); ; time.Sleep(crowdPoll) {
		p.now, other = p.redis.state(), p.redoubt.state()
		same := p.now.clients == other.clients && p.now.keys == other.keys
		if same && (p.timingOut < 0 || !strings.Contains(p.now.lists[p.timingOut]["flags"], "b")) {
			p.timingOut = -1
			return ""
		}
		if time.Now().After(limit) {
			break
		}
	}
	output := fmt.Sprintf("after step %d\n%s\n", len(p.steps), strings.Join(p.steps[max(0, len(p.steps)-12):], "\n"))
	for i, a := range p.now.clients {
		if b := other.clients[i]; a != b {
			output += fmt.Sprintf("client %d, redis: %s\nclient %d, ours:  %s\n", i, a, i, b)
		}
	}
	if p.now.keys != other.keys {
		output += fmt.Sprintf("redis:\n%sours:\n%s", p.now.keys, other.keys)
	}
	return output
}

func (p *scenario) note(format string, args ...any) {
	p.steps = append(p.steps, fmt.Sprintf(format, args...))
}

// In these templates E is a new element, T a new stream ID and I the client's number. Commands pipelined behind a
// blocking command touch only the client's own keys, because clients that one write unblocks resume in no guaranteed
// order.
var (
	crowdPushes = []string{
		"RPUSH q E", "LPUSH q E E", "RPUSH q E E E", "RPUSH w E", "ZADD z 1 E", "ZADD z 2 E 1 E", "XADD s T f E", "XADD s T f E", "PUBLISH ch E",
		"LMOVE w q LEFT RIGHT", "RENAME w q", "XADD t T f E", "DEL t",
	}
	crowdCalls = []string{
		"LPOP q", "LLEN q", "RPOP w 2", "ZPOPMAX z", "LINDEX q 0", "PING E", "NOSUCH", "GET q", "INCR own:I", "WATCH q", "UNWATCH",
		"XREADGROUP GROUP g cI COUNT 1 STREAMS s >", "LPOP", "EVAL return{redis.call('lpop','q'),redis.call('llen','w')} 0",
	}
	crowdWaits = []string{
		"BLPOP q 0", "BLPOP w q 0", "BRPOP q 0", "BLMOVE q w LEFT RIGHT 0", "BLMOVE w q RIGHT LEFT 0", "BRPOPLPUSH q q 0", "BLMPOP 0 2 w q LEFT COUNT 2",
		"BZPOPMIN z 0", "BZPOPMAX z 0", "BZMPOP 0 1 z MAX COUNT 2", "XREADGROUP GROUP g cI BLOCK 0 STREAMS s >", "XREAD BLOCK 0 STREAMS s $",
		"XREAD BLOCK 0 STREAMS t s $ $",
	}
	crowdOwn = []string{"INCR own:I", "APPEND own:I 1", "PING E", "NOSUCH", "MULTI", "EXEC", "DISCARD", "GET own:I"}
)

func (p *scenario) call(i int, from []string) []string {
	words := strings.Fields(from[p.rng.IntN(len(from))])
	if words[0] == "EVAL" { // scripts have no placeholders
		return words
	}
	for n, w := range words {
		switch {
		case w == "E":
			p.elements++
			words[n] = fmt.Sprintf("e%d", p.elements)
		case w == "T":
			p.elements++
			words[n] = fmt.Sprintf("%d-1", p.elements)
		case strings.HasSuffix(w, "I") && (w == "cI" || w == "own:I"):
			words[n] = strings.TrimSuffix(w, "I") + fmt.Sprint(i)
		}
	}
	return words
}

// send makes client i send calls, preceded by the remainder of a partly sent command.
func (p *scenario) send(i int, what string, calls ...[]string) {
	out := p.unsent[i]
	p.unsent[i] = nil
	for _, call := range calls {
		out = respclient.AppendCommand(out, call...)
	}
	if what == "half of" {
		half := len(out) - 1 - p.rng.IntN(len(out)-1)
		out, p.unsent[i] = out[:half], out[half:]
	}
	p.write(i, out)
	if len(calls) > 8 {
		p.note("client %d sends %d calls", i, len(calls))
		return
	}
	p.note("client %d sends %s %q", i, what, calls)
}

func (p *scenario) write(i int, b []byte) {
	// A write fails if the server has closed the connection, which is part of the compared state.
	p.both(func(c *crowd) { _, _ = c.clients[i].nc.Write(b) })
}

// step performs one random action on both servers.
func (p *scenario) step() {
	i := p.rng.IntN(crowdClients)
	listed, dice := p.now.lists[i], p.rng.IntN(100)
	own := []string{"INCR", fmt.Sprintf("own:%d", i)}
	switch {
	case dice < 35: // the control connection pushes an element
		call := p.call(i, crowdPushes)
		output := make([]string, 0, 2)
		p.both(func(c *crowd) { output = append(output, talk.MustDo(c.t, c.control, call...).Text()) })
		p.note("%q: %q", call, output)
	case listed == nil || p.gone[i]:
		p.both(func(c *crowd) {
			c.leave(i)
			c.join(i)
		})
		p.gone[i], p.unsent[i] = false, nil
		p.note("client %d comes anew", i)
	case dice < 50:
		p.disconnect(i, dice)
	case p.redis.clients[i].paused != nil:
		p.both(func(c *crowd) { c.clients[i].resumeReading() })
		p.note("client %d reads again", i)
	case strings.Contains(listed["flags"], "b"):
		p.send(i, "behind its wait", p.call(i, crowdOwn), own)
	case p.unsent[i] != nil:
		p.send(i, "the rest, and", own)
	case dice < 55:
		p.send(i, "half of", p.call(i, append(crowdCalls, crowdWaits...)))
	case dice < 60:
		p.both(func(c *crowd) { c.clients[i].pauseReading() })
		calls := slices.Repeat([][]string{{"GET", "big"}}, 100)
		p.send(i, "", append(calls, p.call(i, crowdPushes), own)...)
		p.note("and reads nothing")
	case dice < 65:
		var calls [][]string
		for range 300 {
			calls = append(calls, p.call(i, append(crowdCalls, crowdPushes...)))
		}
		p.send(i, "", append(calls, own)...)
	case dice < 70:
		p.send(i, "", []string{"SUBSCRIBE", "ch"}, own)
	case dice < 73:
		p.send(i, "", []string{"UNSUBSCRIBE"}, own)
	case dice < 78:
		p.send(i, "", []string{"MULTI"}, p.call(i, crowdPushes), p.call(i, crowdWaits), own)
	case dice < 82:
		p.send(i, "", []string{"EXEC"}, own)
	case dice < 84:
		p.send(i, "", []string{"BLPOP", "nothing", "0.01"}, own)
		p.timingOut = i
	case dice < 92:
		p.send(i, "", p.call(i, crowdWaits), own)
	default:
		p.send(i, "", p.call(i, crowdCalls), p.call(i, crowdPushes), p.call(i, crowdCalls), p.call(i, crowdWaits), p.call(i, crowdOwn), own)
	}
}

// disconnect disconnects or unblocks client i.
func (p *scenario) disconnect(i, dice int) {
	id := func(c *crowd) string { return c.clients[i].id }
	var how string
	way := dice % 8
	if p.redis.clients[i].paused != nil { // A close by the server would drop a nondeterministic amount of pending output.
		way %= 2
	}
	switch way {
	case 0:
		how = "closes"
		p.both(func(c *crowd) { c.leave(i) })
	case 1:
		how = "resets"
		p.both(func(c *crowd) {
			_ = c.clients[i].nc.SetLinger(0)
			c.leave(i)
		})
	case 2, 3:
		how = "closes its half"
		p.both(func(c *crowd) { _ = c.clients[i].nc.CloseWrite() })
	case 4:
		how = "is killed"
		p.both(func(c *crowd) { talk.MustDo(c.t, c.control, "CLIENT", "KILL", "ID", id(c)) })
	case 5:
		p.send(i, "", []string{"QUIT"})
		return
	case 6:
		p.both(func(c *crowd) { talk.MustDo(c.t, c.control, "CLIENT", "UNBLOCK", id(c), "ERROR") })
		p.note("client %d is unblocked", i)
		return
	case 7:
		how = "sends more and closes its half"
		p.send(i, "", p.call(i, crowdOwn))
		p.both(func(c *crowd) { _ = c.clients[i].nc.CloseWrite() })
	}
	p.gone[i] = true
	p.note("client %d %s", i, how)
}
