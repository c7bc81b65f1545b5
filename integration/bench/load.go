//go:build linux

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	dialTimeout = 5 * time.Second
	loadGrace   = 5 * time.Minute  // for the replies to the last batch, or to a whole fill
	loadMax     = 30 * time.Minute // for a load without a limit of its own
	waitLimit   = "10000"          // milliseconds of WAIT
)

// template is a command whose words may end in a number: {n} is a random key number (or the next one while keys are
// filled), {id} the same with a fixed width, {any} a number that no key has, and {ttl} between an hour and a day in
// seconds. {page} is not a number, but a value of 1 to 16 KiB.
type template []word

type word struct {
	text   string
	number numberKind
}

type numberKind int

const (
	noNumber numberKind = iota
	plainNumber
	fixedNumber
	anyNumber
	ttlNumber
	pageText
)

var numberKinds = map[string]numberKind{
	"n}": plainNumber, "id}": fixedNumber, "any}": anyNumber, "ttl}": ttlNumber, "page}": pageText,
}

const (
	pageBytesMin = 1 << 10
	pageBytesMax = 16 << 10
	// Pages differ by up to pageBytesSpread at any moment, and go through all sizes in pageSizesPeriod.
	pageBytesSpread = 2 << 10
	pageSizesPeriod = time.Minute
)

var longestPage = filler(pageBytesMax)

// page returns a value whose size drifts, since that is what fragments a heap.
func page(rng *rand.Rand) string {
	phase := float64(time.Now().UnixNano()%int64(pageSizesPeriod)) / float64(pageSizesPeriod)
	least := pageBytesMin + int(phase*(pageBytesMax-pageBytesMin-pageBytesSpread))
	return longestPage[:least+rng.IntN(pageBytesSpread+1)]
}

// idBase gives ids 12 digits, so that key:{id} is as long as redis-benchmark's keys.
const idBase = 100_000_000_000

// parse reads commands with semicolons between them. {value} is a value of the shape's size, {keys} the number of keys.
func parse(commands string, at shape) (out []template) {
	commands = strings.NewReplacer("{value}", filler(at.size), "{keys}", strconv.Itoa(at.keys)).Replace(commands)
	for command := range strings.SplitSeq(commands, ";") {
		var t template
		for text := range strings.FieldsSeq(command) {
			w := word{text: text}
			if at := strings.LastIndexByte(text, '{'); at >= 0 && numberKinds[text[at+1:]] != noNumber {
				w = word{text[:at], numberKinds[text[at+1:]]}
			}
			t = append(t, w)
		}
		out = append(out, t)
	}
	return out
}

// filler is text of a size that can't be compressed: Redis writes a run of equal letters to its files as next to
// nothing.
func filler(size int) string {
	rng := rand.New(rand.NewPCG(1, 2)) // the same in every run
	b := make([]byte, size)
	for i := range b {
		b[i] = byte('A' + rng.IntN('z'-'A'))
	}
	return string(b)
}

func (t template) words(to []string, n int, rng *rand.Rand) []string {
	to = to[:0]
	for _, w := range t {
		switch w.number {
		case plainNumber:
			w.text += strconv.Itoa(n)
		case fixedNumber:
			w.text += strconv.Itoa(idBase + n)
		case anyNumber:
			w.text += strconv.FormatInt(2*idBase+rng.Int64N(1<<52), 10)
		case ttlNumber:
			w.text += strconv.Itoa(3600 + rng.IntN(23*3600))
		case pageText:
			w.text += page(rng)
		}
		to = append(to, w.text)
	}
	return to
}

// load describes client traffic. Each connection sends a batch of commands and waits for all replies before the next.
type load struct {
	addr     string
	dial     func(addr string) (client, error) // defaults to RESP
	commands []template
	wait     bool // append WAIT 1 to each batch
	shape
	once  bool          // use each key exactly once instead of random keys
	limit time.Duration // defaults to loadMax
	until <-chan struct{}
	// pace is the target rate of all connections together, in commands a second; zero means unlimited. With a pace,
	// latency counts from the time a batch was due, which avoids coordinated omission.
	pace float64
}

// sample is the result of one load.
type sample struct {
	ops  atomic.Int64
	took time.Duration
	latencies
	timeline timeline // only of a load with a pace
}

func (s *sample) rate() float64 { return float64(s.ops.Load()) / s.took.Seconds() }

// latencies is a logarithmic histogram of batch durations, with latencySteps buckets for each power of two.
type latencies [64 * latencySteps]atomic.Int64

const latencySteps = 32

func (l *latencies) add(d time.Duration) { l[int(math.Log2(float64(max(d, 1)))*latencySteps)].Add(1) }

// quantile returns the q-quantile (0 to 1) in milliseconds, accurate to 2 percent.
func (l *latencies) quantile(q float64) float64 {
	all := int64(0)
	for i := range l {
		all += l[i].Load()
	}
	seen := int64(0)
	for i := range l {
		if seen += l[i].Load(); seen > 0 && float64(seen) >= q*float64(all) {
			return math.Exp2(float64(i+1)/latencySteps) / 1e6
		}
	}
	return math.NaN()
}

// run opens all connections and has each send batches until the load is over. The first error ends them all.
func (l load) run(ctx context.Context) (*sample, error) {
	if l.limit == 0 {
		l.limit = loadMax
	}
	if l.dial == nil {
		l.dial = l.dialRESP // This copies l, so the limit must be set by now.
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	clients := make([]client, l.conns)
	for i := range clients {
		c, err := l.dial(l.addr)
		if err != nil {
			return nil, err
		}
		clients[i] = c
		context.AfterFunc(ctx, c.close)
	}
	s, begin, turn := &sample{}, time.Now(), new(atomic.Int64)
	var group sync.WaitGroup
	for i, c := range clients {
		group.Go(func() {
			if err := l.drive(c, i, begin, turn, s); err != nil {
				cancel(err)
			}
		})
	}
	group.Wait()
	s.took = time.Since(begin)
	return s, context.Cause(ctx)
}

// drive sends the batches of one connection.
func (l load) drive(c client, number int, begin time.Time, turn *atomic.Int64, s *sample) error {
	rng := rand.New(rand.NewPCG(uint64(number), uint64(begin.UnixNano())))
	var every time.Duration
	if l.pace > 0 {
		every = time.Duration(float64(l.conns*l.pipeline) / l.pace * float64(time.Second))
	}
	due := begin.Add(every * time.Duration(number) / time.Duration(l.conns))
	// A load of transactions counts only those that commit.
	transactions := l.commands[len(l.commands)-1][0].text == "EXEC"
	var words []string
	for next := 0; !l.over(begin); {
		sent := 0
		for ; sent < l.pipeline; sent++ {
			key := 0
			if !l.once {
				key = rng.IntN(l.keys)
			} else if key = int(turn.Add(1)) - 1; key >= l.keys {
				break
			}
			words = l.commands[next%len(l.commands)].words(words, key, rng)
			next++
			c.add(words)
		}
		if sent == 0 {
			return nil
		}
		from := time.Now()
		if every > 0 {
			if early := due.Sub(from); early > 0 {
				time.Sleep(early)
				from = time.Now() // A late timer must not count against the server.
			} else {
				from = due
			}
			due = due.Add(every)
		}
		switch err := c.flush(); {
		case transactions && (errors.Is(err, errAborted) || err == nil && words[0] != "EXEC"):
			continue
		case err != nil:
			return err
		}
		latency := time.Since(from)
		s.latencies.add(latency)
		if every > 0 {
			s.timeline.add(from.Sub(begin), latency)
		}
		s.ops.Add(int64(sent))
	}
	return nil
}

func (l load) over(begin time.Time) bool {
	select {
	case <-l.until: // a nil channel is never ready
		return true
	default:
		return time.Since(begin) > l.limit
	}
}

// client is a connection that belongs to one goroutine; close may be called from any.
type client interface {
	add(words []string) // to the batch
	flush() error       // sends the batch and waits for all replies
	close()
}

// respClient is a RESP client that discards replies. Decoding them would cost as much CPU as the server uses.
type respClient struct {
	conn    net.Conn
	rd      *bufio.Reader
	request []byte
	replies int
	wait    bool
}

func (l load) dialRESP(addr string) (client, error) {
	conn, err := net.DialTimeout("tcp", addr, dialTimeout)
	if err != nil {
		return nil, err
	}
	buffer := 64 << 10
	if l.conns > 1000 {
		buffer = 4 << 10
	}
	return &respClient{conn: conn, rd: bufio.NewReaderSize(conn, buffer), wait: l.wait}, conn.SetDeadline(time.Now().Add(l.limit + loadGrace))
}

func (c *respClient) close() { _ = c.conn.Close() } // the load is over

func (c *respClient) add(words []string) {
	c.request = respclient.AppendCommand(c.request, words...)
	c.replies++
}

func (c *respClient) flush() error {
	sent := c.replies
	if c.wait {
		c.add([]string{"WAIT", "1", waitLimit})
	}
	_, err := c.conn.Write(c.request)
	for i := 0; err == nil && i < sent; i++ {
		err = skipReply(c.rd)
	}
	if err == nil && c.wait {
		var line []byte
		if line, err = c.rd.ReadSlice('\n'); err == nil && string(line) != ":1\r\n" && string(line) != ":2\r\n" {
			err = fmt.Errorf("%w to WAIT: %.200q", errReply, line)
		}
	}
	c.request, c.replies = c.request[:0], 0
	return err
}

// errReply reports an error reply or a null. Both are cheaper for a server than the work that is to be measured.
var errReply = errors.New("unexpected reply")

// errAborted reports the null array with which EXEC replies after a watched key has changed.
var errAborted = fmt.Errorf("%w: null array", errReply)

// skipReply reads a reply of RESP2.
func skipReply(rd *bufio.Reader) error {
	line, err := rd.ReadSlice('\n')
	if err != nil {
		return err
	}
	if len(line) > len("+\r\n") {
		length, err := strconv.Atoi(string(line[1 : len(line)-len("\r\n")]))
		switch {
		case line[0] == '+' || line[0] == ':':
			return nil
		case line[0] == '*' && length < 0:
			return errAborted
		case err != nil || length < 0:
		case line[0] == '$':
			_, err := rd.Discard(length + len("\r\n"))
			return err
		case line[0] == '*':
			for ; err == nil && length > 0; length-- {
				err = skipReply(rd)
			}
			return err
		}
	}
	return fmt.Errorf("%w: %.200q", errReply, line)
}
