package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// recordingPublisher records when it is asked for the number of receivers.
type recordingPublisher struct {
	replytest.Recorder
	emitted *[]string
}

func (p *recordingPublisher) Published() {
	*p.emitted = append(*p.emitted, "count")
	p.Int(7)
}

// listening returns replicas and a list that collects the events of replica 0 as text.
func listening(t *testing.T, classes command.EventClass) (*replicas, *[]string) {
	r := newReplicas(t)
	emitted := &[]string{}
	r.m[0].OnEvents(classes, func(_ uint64, events []command.Event) {
		for _, e := range events {
			*emitted = append(*emitted, strings.TrimSpace(fmt.Sprintf("%d %s %s %s", e.DB, e.Name, e.Key, e.Message)))
		}
	})
	return r, emitted
}

// eventCase is a command line and the events that it should emit, in order.
type eventCase struct{ line, want string }

// testEvents executes the steps on one machine, one after the other.
func testEvents(t *testing.T, classes command.EventClass, steps []eventCase) {
	t.Helper()
	m := newMachine()
	m.setLevel(LevelNewest)
	emitted := recordEvents(m, classes)
	for _, s := range steps {
		*emitted = nil
		execute(t, m, s.line)
		if got := strings.Join(*emitted, ", "); got != s.want {
			t.Errorf("%s emits %q, want %q", s.line, got, s.want)
		}
	}
}

// recordEvents collects the name and key of each event of the given classes.
func recordEvents(m *machine, classes command.EventClass) *[]string {
	var emitted []string
	m.OnEvents(classes, func(_ uint64, events []command.Event) {
		for _, e := range events {
			emitted = append(emitted, e.Name+" "+e.Key)
		}
	})
	return &emitted
}

// A message is delivered after the events that precede it and before the publisher's reply is written.
func TestMessageOrder(t *testing.T) {
	r, emitted := listening(t, command.EventString|command.EventMessages)
	b, units := encodeCalls("SET a 1", "PUBLISH ch one", "SET b 2", "SPUBLISH ch two", "SET c 3")
	reply := &recordingPublisher{emitted: emitted}
	entry := AppendEntryHeader(nil, EntryHeader{Kind: EntryCalls, Time: testTime, Seed: 1})
	testenv.Must(t, r.m[0].Apply(r.index+1, append(entry, b...), []Target{{Units: units, Reply: reply}}))
	want := []string{"0 set a", "0  ch one", "count", "0 set b", "0  ch two", "count", "0 set c"}
	if !slices.Equal(*emitted, want) {
		t.Errorf("got %q, want %q", *emitted, want)
	}
	got, _ := reply.Take()
	if s := fmt.Sprint(got[1].Int, got[3].Int); s != "7 7" {
		t.Errorf("replied %s", s)
	}
}

// Every replica emits the same events.
func TestEventsOfEveryReplica(t *testing.T) {
	r := newReplicas(t)
	var emitted [2][]command.Event
	for i := range emitted {
		r.m[i].OnEvents(^command.EventTracking, func(_ uint64, events []command.Event) {
			emitted[i] = append(emitted[i], events...)
		})
	}
	b, units := encodeCalls("SET a 1 PX 5", "SET b 2", "PUBLISH ch x", "RENAME b c", "DEL c none", "HSET h f v", "HDEL h f")
	r.apply(EntryCalls, b, units)
	r.now += 10
	r.apply(EntryExpire, []byte{10, 0, 0, 0})
	if !slices.Equal(emitted[0], emitted[1]) || len(emitted[0]) != 15 || emitted[0][14].Name != "expired" {
		t.Errorf("%d events, the last %+v; on the other replica %d", len(emitted[0]), emitted[0][len(emitted[0])-1], len(emitted[1]))
	}
}

// Only the replying node emits keymiss, for reads that are not abandoned and for reads inside logged transactions.
func TestKeyMissEvents(t *testing.T) {
	r, emitted := listening(t, command.EventMiss)
	do := func(args ...string) {
		t.Helper()
		r.do(3, 2, args)
	}
	do("SET", "k", "v", "PX", "10")
	do("MGET", "k", "a")
	do("OBJECT", "ENCODING", "a")
	do("INCR", "n")
	do("GETSET", "b", "v")
	r.now += 20
	do("EXISTS", "k", "b") // the first attempt is abandoned and emits nothing
	p := command.NewProposal(nil)
	p.AddTxn(nil, []command.Call{{DB: 3, Args: words("GET", "c")}, {DB: 3, Args: words("INCR", "n")}})
	r.apply(EntryCalls, p.Body, 1)
	r.apply(EntryCalls, p.Body) // proposed elsewhere
	if want := []string{"3 keymiss a", "3 keymiss b", "3 keymiss k", "3 keymiss c"}; !slices.Equal(*emitted, want) {
		t.Errorf("got %q, want %q", *emitted, want)
	}
}

func TestPublishInAView(t *testing.T) {
	r, emitted := listening(t, command.EventMessages)
	v := r.view(callOf("PUBLISH", "ch", "x"), 2)
	if v.Str != command.ErrReadOnly || len(*emitted) > 0 {
		t.Errorf("%v, events %q", v, *emitted)
	}
}

func TestCountUnits(t *testing.T) {
	good, n := encodeCalls("PUBLISH a b", "SET k v", "OBJECT ENCODING k")
	if got, err := CountUnits(good); got != n || err != nil {
		t.Errorf("%d units, %v", got, err)
	}
	txn := command.AppendTxn(nil, nil, []command.Call{{}, {Args: words("GET", "k")}})
	if got, err := CountUnits(append(txn, good...)); got != n+1 || err != nil {
		t.Errorf("with a transaction: %d units, %v", got, err)
	}
	for _, c := range []string{"NOSUCH a", "PUBLISH a", "OBJECT", "PING"} {
		b, _ := encodeCalls("SET k v", c)
		if _, err := CountUnits(b); !errors.Is(err, ErrEntryVersion) {
			t.Errorf("%s: %v", c, err)
		}
	}
	for n := 1; n < len(good); n++ {
		if got, err := CountUnits(good[:n]); err == nil && got == 3 {
			t.Errorf("%d of %d bytes are %d units", n, len(good), got)
		}
	}
	if _, err := CountUnits([]byte{9}); !errors.Is(err, command.ErrCorruptUnit) {
		t.Error(err)
	}
}

// Tracking receives changes and logged reads in log order, each with the client that caused it.
func TestTrackingEvents(t *testing.T) {
	r := newReplicas(t)
	var emitted []string
	own := &replytest.Recorder{}
	listen := func(_ uint64, events []command.Event) {
		for _, e := range events {
			by := ""
			if e.By == own {
				by = " own"
			}
			emitted = append(emitted, map[command.EventClass]string{
				command.EventChange: "change", command.EventFlush: "flush", command.EventRead: "read",
			}[e.Class]+strings.TrimRight(" "+e.Key, " ")+by)
		}
	}
	r.m[0].OnEvents(command.EventTracking, listen)
	other, otherUnits := encodeCalls("SET a 1 PX 5", "GET a", "INCR a", "DEL none", "HSET h f v", "HDEL h f", "RPUSH list x",
		"XGROUP CREATE s g $ MKSTREAM")
	mine := command.NewProposal(nil)
	mine.AddTxn(nil, []command.Call{{Args: splitWords("GET b")}, {Args: splitWords("SET b 1")}, {Args: splitWords("MGET b c")}})
	mine.AddCall(0, splitWords("BLPOP empty 0"))
	last, _ := encodeCalls("RPUSH empty x", "EXISTS b", "FLUSHDB", "FLUSHALL", "SWAPDB 0 1")
	entry := rawEntry(EntryCalls, testTime, slices.Concat(other, mine.Body, last))
	r.m[0].SetBlockedClients(oneClient{own})
	targets := []Target{{Units: otherUnits, Reply: command.Discard}, {Units: mine.Units, Reply: own, OnBlocked: func(uint64) {}}}
	testenv.Must(t, r.m[0].Apply(r.index+1, entry, targets))
	want := []string{
		"change a", "change a", "change h", "change h", "change list", "change s",
		"read b own", "change b own", "read b own", "read c own",
		"change empty", "change empty own", "flush", "flush", "flush",
	}
	if !slices.Equal(emitted, want) {
		t.Errorf("got %q\nwant %q", emitted, want)
	}
}

// Restoring a snapshot invalidates all keys, and a View reports each read command.
func TestTrackingOfSnapshotsAndViews(t *testing.T) {
	m := newMachine()
	emitted := 0
	m.OnEvents(command.EventTracking, func(_ uint64, events []command.Event) {
		for _, e := range events {
			if e.Class == command.EventFlush && e.By == nil {
				emitted++
			}
		}
	})
	if err := m.Restore(strings.NewReader("no snapshot")); err == nil || emitted != 0 {
		t.Fatalf("%v, notified %d times", err, emitted)
	}
	if err := m.Restore(bytes.NewReader(snapshotOf(t, newMachine()))); err != nil || emitted != 1 {
		t.Fatalf("%v, notified %d times", err, emitted)
	}
	var read []string
	o := command.ReadOptions{OnRead: func(c *command.Call) { read = append(read, c.Spec.Name) }}
	calls := []command.Call{callOf("GET", "a"), callOf("OBJECT", "ENCODING", "a"), callOf("PUBLISH", "a", "b")}
	m.View(calls, o, command.Discard)
	m.ViewTxn(nil, calls[:1], o, command.Discard)
	if want := []string{"get", "object|encoding", "get"}; !slices.Equal(read, want) {
		t.Errorf("read %q, want %q", read, want)
	}
}

func TestSortEvents(t *testing.T) {
	testEvents(t, command.EventSet|command.EventGeneric|command.EventList, []eventCase{
		{"SADD s 2 1", "sadd s"},
		{"SORT s", ""},
		{"SORT s STORE d", "sortstore d"},
		{"SORT s LIMIT 5 1 STORE d", "del d"},
		{"SORT s LIMIT 5 1 STORE d", ""},
		{"SORT nokey STORE s", "del s"},
	})
}
