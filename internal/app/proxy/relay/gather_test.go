package relay

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// sets returns a pipeline of SETs, each of which takes 34 bytes.
func sets(count int) []byte {
	return bytes.Repeat(respclient.AppendCommand(nil, "SET", "p1234", "1234"), count)
}

// tripCounter is a connected Session whose node answers every command with OK.
type tripCounter struct {
	*Session
	ports *recorder
	now   time.Time
}

func newTripCounter() *tripCounter {
	c := &tripCounter{ports: new(recorder), now: time.Unix(1e9, 0)}
	shard := new(Shard)
	shard.links.put(heldLink{id: "7", used: c.now})
	c.Session = New(newShared(), shard, c.ports, Client{})
	c.Connected()
	c.FromNode(c.now, encodeReplies("ours +info"))
	c.FromClient(c.now, sets(1)) // Its reply shows that the application may send large commands.
	c.answerAll()
	return c
}

// answerAll answers round trips until none is under way, and returns how many commands each has had.
func (c *tripCounter) answerAll() (trips []int) {
	for c.phase == inFlight {
		trips = append(trips, c.trip.calls)
		c.FromNode(c.now, bytes.Repeat(okReply, len(c.node.questions)+c.trip.calls))
	}
	return trips
}

func TestRoundTripsOfALongPipeline(t *testing.T) {
	for name, c := range map[string]struct {
		input      []byte
		pieceBytes int
		want       []int
	}{
		"in one piece":                   {sets(5000), 1 << 20, []int{5000}},
		"in large pieces":                {sets(5000), 64 << 10, []int{5000}},
		"in the smallest large pieces":   {sets(5000), gatherBytesMin, []int{5000}},
		"in small pieces":                {sets(5000), 8 << 10, []int{240, 4760}},
		"cut between two commands":       {sets(5000), 34 * 2000, []int{2000, 3000}},
		"with more bytes than a trip":    {sets(10000), 64 << 10, []int{7710, 2290}},
		"with more commands than a trip": {bytes.Repeat([]byte("INCR nn\r\n"), 10000), 64 << 10, []int{8192, 1808}},
	} {
		s := newTripCounter()
		for piece := range slices.Chunk(c.input, c.pieceBytes) {
			s.FromClient(s.now, piece)
		}
		if got := s.answerAll(); !slices.Equal(got, c.want) {
			t.Errorf("%s: the round trips have %v commands, want %v", name, got, c.want)
		}
		if deadline := s.Deadline(); !deadline.IsZero() {
			t.Errorf("%s: an idle Session wants a Tick at %v", name, deadline)
		}
	}
}

func TestGatheringEndsWithoutTheRest(t *testing.T) {
	const whole = 1000
	unfinished := append(sets(whole), "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1000000\r\n"...)
	for name, event := range map[string]func(s *tripCounter){
		"the time is up":           func(s *tripCounter) { s.Tick(s.Deadline()) },
		"the application hangs up": func(s *tripCounter) { s.ClientHungUp(s.now) },
		"the proxy stops":          func(s *tripCounter) { s.Drain(s.now, time.Second) },
		"the round trip is full":   func(s *tripCounter) { s.FromClient(s.now, make([]byte, tripBytesMax)) },
	} {
		s := newTripCounter()
		s.FromClient(s.now, unfinished)
		s.FromClient(s.now.Add(time.Millisecond), make([]byte, gatherBytesMin)) // A later piece does not prolong the wait.
		if wait := s.Deadline().Sub(s.now); s.phase != ready || wait != gatherTimeMax {
			t.Fatalf("the Session is in phase %d, and waits for %v", s.phase, wait)
		}
		event(s)
		if s.trip.calls != whole {
			t.Errorf("when %s, %d commands leave", name, s.trip.calls)
		}
	}
}

func TestListOfCommandsCountsAsMemory(t *testing.T) {
	s := newTripCounter()
	s.FromClient(s.now, bytes.Repeat([]byte("PING\r\n"), tripCallsMax))
	if got, least := s.Memory(), s.in.bytes.Cap()+(tripCallsMax-idleCallsMax)*callBytes; got < least {
		t.Errorf("%d bytes are counted, want at least %d", got, least)
	}
}
