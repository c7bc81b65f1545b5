package pipelines

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// way is how the bytes of a mix are sent.
type way string

const (
	oneByOne way = "one by one"
	whole    way = "whole"
	cut      way = "cut"
)

var largeValue = strings.Repeat("x", 20_000)

// sources makes the scripts of one run. A comment with the run's name makes a script new to the nodes.
type sources struct {
	run    string
	allNew bool
}

func (n sources) source(name string) string {
	switch text, loaded := scripts[name]; {
	case !loaded:
		return scripts["read"] + " -- " + name + n.run
	case n.allNew:
		return text + " -- " + n.run
	default:
		return text
	}
}

func (n sources) arguments(command string) []string {
	args := strings.Fields(strings.TrimPrefix(command, "!"))
	for i, word := range args {
		switch form, name, _ := strings.Cut(word, ":"); form {
		case "lua":
			args[i] = n.source(name)
		case "sha":
			args[i] = script.SHA(n.source(name))
		case "$large":
			args[i] = largeValue
		}
	}
	return args
}

// varying matches the number of a run, a SHA-1, and the reply to TIME.
var varying = regexp.MustCompile(`run-\d+|[0-9a-f]{40}|\*\[\$\d{10} \$\d{1,6}\]`)

func mask(text string) string { return varying.ReplaceAllString(text, "?") }

func abbreviate(text string) string {
	if len(text) <= 1000 {
		return text
	}
	return fmt.Sprintf("%s... (%d bytes, CRC %x)", text[:60], len(text), crc32.ChecksumIEEE([]byte(text)))
}

// describe prints a reply with its types.
func describe(v respclient.Value) string {
	if len(v.Elems) == 0 {
		return string(v.Kind) + abbreviate(v.Text())
	}
	if v.Elems[0].Str == "server" { // The reply to HELLO goes on with the client's ID.
		v.Elems = v.Elems[:6]
	}
	var elems []string
	for _, e := range v.Elems {
		elems = append(elems, describe(e))
	}
	return string(v.Kind) + "[" + abbreviate(strings.Join(elems, " ")) + "]"
}

// request is a command whose reply has not arrived.
type request struct {
	command         string
	end             int // its end among the bytes of the mix
	caches, changes string
}

// sender is the connection under test.
type sender struct {
	conn    *respclient.Conn
	mix     mix
	awaited []request
	replies []string
	// invalidations says for each invalidation that the mix has caused which reply it follows.
	invalidations []string
	// cache has the keys that were read and have not been invalidated since. Those that have changed are true.
	cache map[string]bool
}

// encode returns the bytes of the mix, and notes which replies are due. A last ECHO exposes a surplus reply.
func (s *sender) encode(n sources) (input []byte) {
	for _, st := range slices.Concat(s.mix.steps, []step{{commands: []string{"ECHO end"}}}) {
		for i, command := range st.commands {
			input = respclient.AppendCommand(input, n.arguments(command)...)
			r := request{command: command, end: len(input)}
			if i == len(st.commands)-1 {
				r.caches, r.changes = st.caches, st.changes
			}
			if !strings.HasPrefix(command, "!") {
				s.awaited = append(s.awaited, r)
			}
		}
	}
	return input
}

// cuts returns where the pieces of the input end.
func (s *sender) cuts(w way, random *rand.Rand) (ends []int) {
	start, commandsInPiece := 0, pick(random, []int{2, 8, 24})
	for _, r := range s.awaited {
		if w == oneByOne {
			ends = append(ends, r.end)
		} else if w == cut && random.IntN(commandsInPiece) == 0 {
			ends = append(ends, start+random.IntN(r.end-start))
		}
		start = r.end
	}
	return append(ends, start)
}

// send sends the mix and reads all replies. After half of the cuts it awaits the replies so far, so that the server
// certainly sees the cut. The other pieces arrive while the server is at work.
func (s *sender) send(n sources, w way) error {
	random := rand.New(rand.NewPCG(s.mix.seed, 2))
	input, sent := s.encode(n), 0
	for _, end := range s.cuts(w, random) {
		if err := s.conn.SendRaw(input[sent:end]); err != nil {
			return err
		}
		sent = end
		if w == cut && sent < len(input) && random.IntN(2) == 0 {
			continue
		}
		for len(s.awaited) > 0 && s.awaited[0].end <= sent {
			if err := s.receive(); err != nil {
				return fmt.Errorf("reply %d, to %s: %w", len(s.replies)+1, s.awaited[0].command, err)
			}
		}
	}
	return nil
}

// receive handles one reply or invalidation.
func (s *sender) receive() error {
	v, err := s.conn.Receive()
	switch {
	case err != nil:
		return err
	case v.Kind == respclient.Push:
		s.noteInvalidation(v.Elems[1])
	case len(s.awaited) == 0:
		return fmt.Errorf("a surplus reply: %s", describe(v))
	case slices.ContainsFunc(v.Elems, func(e respclient.Value) bool { return e.Kind == respclient.Push }):
		return fmt.Errorf("a push inside the reply: %s", describe(v))
	default:
		s.noteReply(v)
	}
	return nil
}

// noteInvalidation records the place only for keys in the cache. A node may also track reads whose replies the client
// has not got, because a proxy has dropped them.
func (s *sender) noteInvalidation(keys respclient.Value) {
	names := keys.Strings()
	if keys.IsNull() {
		names = slices.Sorted(maps.Keys(s.cache))
	}
	for _, key := range names {
		if _, cached := s.cache[key]; cached {
			s.invalidations = append(s.invalidations, fmt.Sprintf("%s behind reply %d", key, len(s.replies)))
			delete(s.cache, key)
		}
	}
}

func (s *sender) noteReply(v respclient.Value) {
	r := s.awaited[0]
	s.awaited = s.awaited[1:]
	s.replies = append(s.replies, r.command+" => "+describe(v))
	if v.IsError() || r.command == "EXEC" && v.IsNull() {
		return
	}
	if _, cached := s.cache[r.caches]; !cached && r.caches != "" {
		s.cache[r.caches] = false
	}
	if _, cached := s.cache[r.changes]; cached && !strings.Contains(s.mix.tracking, "NOLOOP") {
		s.cache[r.changes] = true
	}
}

// checkInvalidations awaits those for the connection's own writes. Then it has another client change the keys that are
// still cached, and awaits theirs. An invalidation that has overtaken its reply leaves the key in the cache for ever.
func (s *sender) checkInvalidations(change func(key string)) error {
	if err := s.awaitInvalidations("the connection itself"); err != nil {
		return err
	}
	for key := range s.cache {
		change(key)
		s.cache[key] = true
	}
	return s.awaitInvalidations("another client")
}

func (s *sender) awaitInvalidations(writer string) error {
	for _, key := range slices.Sorted(maps.Keys(s.cache)) {
		for s.cache[key] {
			if err := s.receive(); err != nil {
				return fmt.Errorf("%s has changed %s, but no invalidation follows the cached reply: %w", writer, key, err)
			}
		}
	}
	return nil
}
