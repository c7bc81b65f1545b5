package workload_test

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fault configures the misbehavior of a fake server. Rates are per thousand.
type fault struct {
	// drop replies UNKNOWN or closes the connection. Half of these writes are applied.
	drop int
	// lose acknowledges writes and does not apply them.
	lose int
	// twice applies writes twice.
	twice int
	// stale answers reads from an older state.
	stale int
	// dirty applies writes that it refuses.
	dirty int
	// torn applies the first command only of a transaction, and acknowledges all.
	torn int
	// unwatched makes EXEC ignore WATCH.
	unwatched bool
	// immortal returns expired keys, and early expires keys too soon.
	immortal, early int
	// nx ignores NX.
	nx int
}

// fake is a single server that always leads and implements a few commands, correctly except for its fault.
type fake struct {
	f    fault
	addr string

	mu   sync.Mutex
	rng  *rand.Rand
	keys map[string]fakeValue
	old  []map[string]fakeValue // some earlier states
	ver  int64
}

type fakeValue struct {
	text    string
	expires time.Time // zero: never
	ver     int64
}

func startFake(t *testing.T, f fault) *fake {
	s := &fake{f: f, rng: rand.New(rand.NewPCG(1, 1)), keys: make(map[string]fakeValue)}
	s.addr = testenv.Serve(t, s.serve)
	return s
}

func (s *fake) nodes() []string { return []string{s.addr} }

// session is the transaction state of a connection.
type session struct {
	multi   bool
	queue   [][]string
	watched map[string]int64
}

func (s *fake) serve(nc net.Conn) {
	conn, sess := respclient.NewConn(nc), &session{watched: make(map[string]int64)}
	conn.Timeout = time.Hour
	for {
		request, err := conn.Receive()
		if err != nil {
			return
		}
		s.mu.Lock()
		reply := s.command(sess, request.Strings())
		s.mu.Unlock()
		if _, err := io.WriteString(nc, reply); err != nil || reply == "" {
			return
		}
	}
}

// hit reports whether a fault strikes.
func (s *fake) hit(rate int) bool { return rate > 0 && s.rng.IntN(1000) < rate }

// command returns the reply to one command, or "" to close the connection.
func (s *fake) command(sess *session, words []string) string {
	switch name := words[0]; {
	case name == "ROLE":
		return "*3\r\n$6\r\nmaster\r\n:0\r\n*0\r\n"
	case name == "WATCH":
		sess.watched[words[1]] = s.read(s.keys, words[1]).ver
		return "+OK\r\n"
	case name == "UNWATCH":
		clear(sess.watched)
		return "+OK\r\n"
	case name == "MULTI":
		sess.multi, sess.queue = true, nil
		return "+OK\r\n"
	case name == "EXEC":
		return s.exec(sess)
	case sess.multi:
		sess.queue = append(sess.queue, words)
		return "+QUEUED\r\n"
	}
	return s.run(false, words)
}

func (s *fake) exec(sess *session) string {
	watched, queue := sess.watched, sess.queue
	*sess = session{watched: make(map[string]int64)}
	for key, ver := range watched {
		if s.read(s.keys, key).ver != ver && !s.f.unwatched {
			return "*-1\r\n"
		}
	}
	return s.run(true, queue...)
}

// run executes one command, or those of a MULTI, with the faults.
func (s *fake) run(multi bool, cmds ...[]string) string {
	reads := []string{"GET", "MGET", "LRANGE", "LINDEX"}
	writes := slices.ContainsFunc(cmds, func(words []string) bool { return !slices.Contains(reads, words[0]) })
	if !writes {
		from := s.keys
		if s.hit(s.f.stale) && len(s.old) > 0 {
			from = s.old[0]
		}
		return s.replies(from, cmds, multi)
	}
	s.snapshot()
	var before map[string]fakeValue
	if s.f.lose > 0 || s.f.torn > 0 {
		before = maps.Clone(s.keys)
	}
	switch {
	case s.hit(s.f.drop):
		if s.rng.IntN(2) == 0 {
			s.replies(s.keys, cmds, multi)
		}
		if s.rng.IntN(2) == 0 {
			return ""
		}
		return "-UNKNOWN the write may or may not have been applied: a fault\r\n"
	case s.hit(s.f.dirty):
		s.replies(s.keys, cmds, multi)
		return "-CLUSTERDOWN a fault; nothing was done\r\n"
	}
	if s.hit(s.f.twice) {
		s.replies(s.keys, cmds, multi)
	}
	out := s.replies(s.keys, cmds, multi)
	switch {
	case s.hit(s.f.lose):
		s.keys = before
	case len(cmds) > 1 && s.hit(s.f.torn):
		s.keys = before
		s.replies(s.keys, cmds[:1], multi)
	}
	return out
}

const fakeStale = 20 // how many writes stale reads lag behind

func (s *fake) snapshot() {
	if s.f.stale == 0 {
		return
	}
	if s.old = append(s.old, maps.Clone(s.keys)); len(s.old) > fakeStale {
		s.old = s.old[1:]
	}
}

func (s *fake) replies(keys map[string]fakeValue, cmds [][]string, multi bool) string {
	if !multi {
		return s.one(keys, cmds[0])
	}
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(cmds))
	for _, words := range cmds {
		b.WriteString(s.one(keys, words))
	}
	return b.String()
}

// read looks up a key and applies its expiry.
func (s *fake) read(keys map[string]fakeValue, key string) fakeValue {
	v := keys[key]
	left := time.Until(v.expires)
	if v.expires.IsZero() || left > 0 && !(left < 5*time.Second && s.hit(s.f.early)) || left <= 0 && s.hit(s.f.immortal) {
		return v
	}
	return fakeValue{}
}

func (s *fake) write(key, text string, expires time.Time) {
	s.ver++
	s.keys[key] = fakeValue{text, expires, s.ver}
}

func (s *fake) one(keys map[string]fakeValue, words []string) string {
	bulk := func(v fakeValue) string {
		if v.ver == 0 {
			return "$-1\r\n"
		}
		return fmt.Sprintf("$%d\r\n%s\r\n", len(v.text), v.text)
	}
	number := func(text string) int64 {
		n, _ := strconv.ParseInt(text, 10, 64)
		return n
	}
	was := s.read(keys, words[1])
	switch words[0] {
	case "GET":
		return bulk(was)
	case "MGET":
		out := fmt.Sprintf("*%d\r\n", len(words)-1)
		for _, key := range words[1:] {
			out += bulk(s.read(keys, key))
		}
		return out
	case "SET":
		if slices.Contains(words, "NX") && was.ver > 0 && !s.hit(s.f.nx) {
			return "$-1\r\n"
		}
		var expires time.Time
		if i := slices.Index(words, "PX"); i > 0 {
			expires = time.Now().Add(time.Duration(number(words[i+1])) * time.Millisecond)
		}
		s.write(words[1], words[2], expires)
		return "+OK\r\n"
	case "MSETNX":
		for i := 1; was.ver == 0 && i < len(words); i += 2 {
			s.write(words[i], words[i+1], time.Time{})
		}
		return ":1\r\n"
	case "APPEND":
		s.write(words[1], was.text+words[2], was.expires)
		return fmt.Sprintf(":%d\r\n", len(was.text+words[2]))
	case "INCR", "INCRBY", "DECRBY":
		d := int64(1)
		if len(words) > 2 {
			d = number(words[2])
		}
		if words[0] == "DECRBY" {
			d = -d
		}
		n := number(was.text) + d
		s.write(words[1], strconv.FormatInt(n, 10), was.expires)
		return fmt.Sprintf(":%d\r\n", n)
	case "COPY":
		s.write(words[2], was.text, was.expires)
		return ":1\r\n"
	case "DEL":
		delete(s.keys, words[1])
		return ":1\r\n"
	case "GETDEL":
		delete(s.keys, words[1])
		return bulk(was)
	case "LPOP", "LINDEX": // The index is always 0.
		first, rest, found := strings.Cut(was.text, ",")
		if !found {
			return "$-1\r\n"
		}
		if words[0] == "LPOP" {
			s.write(words[1], rest, was.expires)
		}
		return fmt.Sprintf("$%d\r\n%s\r\n", len(first), first)
	case "RPUSH": // A list is stored as comma-terminated elements.
		s.write(words[1], was.text+words[2]+",", was.expires)
		return ":1\r\n"
	case "PTTL":
		switch {
		case was.text == "":
			return ":-2\r\n"
		case was.expires.IsZero():
			return ":-1\r\n"
		}
		return fmt.Sprintf(":%d\r\n", time.Until(was.expires).Milliseconds())
	case "LRANGE":
		return string(respclient.AppendCommand(nil, strings.FieldsFunc(was.text, func(r rune) bool { return r == ',' })...))
	case "BLPOP", "BLMOVE": // The fake never blocks.
		first, rest, found := strings.Cut(was.text, ",")
		switch {
		case !found:
			return "*-1\r\n"
		case words[0] == "BLMOVE":
			s.write(words[2], s.read(keys, words[2]).text+first+",", time.Time{})
			s.write(words[1], rest, was.expires)
			return fmt.Sprintf("$%d\r\n%s\r\n", len(first), first)
		}
		s.write(words[1], rest, was.expires)
		return string(respclient.AppendCommand(nil, words[1], first))
	case "PERSIST", "PEXPIREAT":
		if was.ver == 0 {
			return ":0\r\n"
		}
		var expires time.Time
		if words[0] == "PEXPIREAT" {
			expires = time.UnixMilli(number(words[2]))
		}
		s.write(words[1], was.text, expires)
		return ":1\r\n"
	}
	return "-ERR unknown command " + words[0] + "\r\n"
}
