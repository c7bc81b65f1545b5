package peerport

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/netio/nodeproof"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// The addresses of these tests are reserved for documentation, and are never dialed.
const (
	closed = "127.0.0.1:7379"
	opened = "192.0.2.1:7379"
	usual  = "bind 127.0.0.1 192.0.2.1\nmasterauth secret\n"
)

// fake is the storage, the transport and the Raft node of n1.
type fake struct {
	Node      // CallMembers alone uses the other methods, and the simulation of nodes tests that.
	stored    []byte
	self      fsm.Member
	others    []transport.Target
	listenErr error
	dialed    atomic.Bool
	caller    transport.Identity
	announced bool
	wayBack   string // why other nodes cannot reach this one
	// answers has what each peer address says when it is asked: nil that it binds the address, or the call's error.
	answers map[string]error
}

func (f *fake) Get([]byte) ([]byte, error)       { return f.stored, nil }
func (f *fake) Addr() string                     { return f.self.RaftAddr }
func (f *fake) ListenAt(string) error            { return f.listenErr }
func (f *fake) Self() fsm.Member                 { return f.self }
func (f *fake) OtherMembers() []transport.Target { return f.others }
func (f *fake) AnnounceTo(string)                { f.announced = true }
func (f *fake) SetRaftAddr(addr string)          { f.self.RaftAddr = addr }

func (f *fake) Set(_, value []byte) error {
	f.stored = value
	return nil
}

func (f *fake) CheckListening(string, time.Duration) error { return nil }

func (f *fake) Handle(byte, func(transport.Identity, []byte) ([]byte, error)) {}

func (f *fake) Go(to transport.Target, method byte, _ []byte, _ time.Time, done func([]byte, transport.Identity, error)) {
	f.dialed.Store(true)
	if method == methodCallBack {
		done([]byte(f.wayBack), transport.Identity{}, nil)
	} else if err, known := f.answers[to.Addr]; known {
		done([]byte{1}, transport.Identity{}, err)
	} else {
		done([]byte{0}, transport.Identity{}, nil)
	}
}

func (f *fake) start(t *testing.T, file string) (*Port, error) {
	settings := config.New()
	_, err := settings.ParseReader("file", strings.NewReader(file))
	testenv.Must(t, err)
	book := cluster.NewAddressBook()
	if len(f.others) > 0 {
		book.Set("n2", "192.0.2.2:7379")
	}
	p, err := Load(Config{
		Settings: settings, Store: f, Book: book, IsLocal: netip.Addr.IsLoopback,
		Logger: slog.New(slog.DiscardHandler),
		Source: func(netip.Addr) (netip.Addr, bool) { return netip.Addr{}, false },
		Talk: func(context.Context, string, bool, func(*respclient.Conn) error) error {
			return nodeproof.ErrUnavailable
		},
		OnCall:    func(caller transport.Identity) { f.caller = caller },
		ClusterID: func() string { return "own" },
	})
	if err == nil {
		f.self = fsm.Member{ID: "n1", RaftAddr: settings.String("raft-addr"), RespAddr: "127.0.0.1:6379"}
		p.Attach(f, f, func() error { return nil })
	}
	return p, err
}

func checkError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want %q", err, want)
	}
}

func TestAdmit(t *testing.T) {
	const routable, loopback = "192.0.2.2:7379", "127.0.0.1:7380"
	route := &Route{From: netip.MustParseAddr("192.0.2.2"), To: netip.MustParseAddr("192.0.2.1")}
	from := func(id, addr string) Request {
		return Request{Member: fsm.Member{ID: id, RaftAddr: addr}, Route: route}
	}
	failing := func(addr string, err error) *fake { return &fake{answers: map[string]error{addr: err}} }
	for name, c := range map[string]struct {
		file          string
		node          *fake
		req           Request
		addr, refusal string
	}{
		"another machine":     {usual, &fake{}, from("n2", routable), opened, ""},
		"the same machine":    {usual, &fake{}, Request{Member: fsm.Member{ID: "n2", RaftAddr: loopback}}, closed, ""},
		"a tunnel":            {usual, &fake{}, from("n2", loopback), closed, ""},
		"an explicit address": {usual + "raft-addr 192.0.2.1:1", &fake{}, from("n2", routable), "192.0.2.1:1", ""},
		"the explicit default": {
			usual + "raft-addr " + closed, &fake{}, from("n2", routable), closed, `delete the line "raft-addr 127.0.0.1:7379"`,
		},
		"no secret":      {"bind 192.0.2.1", &fake{}, from("n2", routable), closed, `add a line "masterauth"`},
		"another secret": {usual, failing(routable, transport.ErrAuth), from("n2", routable), closed, "the same lines"},
		"a firewall":     {usual, failing(routable, transport.ErrDial), from("n2", routable), closed, "firewalls"},
		"a hidden joiner": {
			usual, failing(loopback, transport.ErrDial), from("n2", loopback), closed, "of 192.0.2.2 is at " + loopback,
		},
		"its own firewall": {usual, &fake{wayBack: "timeout"}, from("n2", routable), opened, "firewall of 192.0.2.1: timeout"},
		"a namesake":       {usual, &fake{}, from("n1", routable), closed, `"node-id"`},
		"NAT":              {"bind 198.51.100.1\nmasterauth s", &fake{}, from("n2", routable), closed, `"raft-advertise"`},
		"members nearby":   {usual, &fake{others: []transport.Target{{}}}, from("n2", routable), closed, "give every member"},
		"a port in use":    {usual, &fake{listenErr: errors.New("in use")}, from("n2", routable), closed, "raft-addr: in use"},
	} {
		t.Run(name, func(t *testing.T) {
			p, err := c.node.start(t, c.file)
			testenv.Must(t, err)
			checkError(t, p.Admit(context.Background(), c.req), c.refusal)
			if got := c.node.self.RaftAddr; got != c.addr {
				t.Errorf("the port is at %s, want %s", got, c.addr)
			}
			_, err = c.node.start(t, c.file)
			testenv.Must(t, err)
			if got := c.node.self.RaftAddr; got != c.addr {
				t.Errorf("after a restart the port is at %s, want %s", got, c.addr)
			}
		})
	}
}

func TestOnlyACallerWithTheSecretOpensThePort(t *testing.T) {
	req := Request{Member: fsm.Member{ID: "n2", RaftAddr: "192.0.2.2:7379"}, Route: &Route{To: netip.MustParseAddr("192.0.2.1")}}
	for answer, want := range map[error]string{
		nil: opened, transport.ErrRefused: opened, transport.ErrAuth: closed, transport.ErrDial: closed,
	} {
		f := &fake{answers: map[string]error{req.RaftAddr: answer}}
		p, err := f.start(t, usual)
		testenv.Must(t, err)
		err = p.AnswerCall(context.Background(), req)
		if f.self.RaftAddr != want || (err == nil) != (want == opened) {
			t.Errorf("after the answer %v the port is at %s, and the error is %v", answer, f.self.RaftAddr, err)
		}
	}
}

func TestRestartWithOtherSettings(t *testing.T) {
	for name, c := range map[string]struct {
		file          string
		alone         bool
		addr, refusal string
	}{
		"a further address":   {file: "bind 192.0.2.9 192.0.2.1\nmasterauth s", addr: opened},
		"a new address":       {file: "bind 127.0.0.1 192.0.2.9\nmasterauth s", addr: "192.0.2.9:7379"},
		"an explicit address": {file: usual + "raft-addr " + closed, addr: closed},
		"no address":          {file: "masterauth s", refusal: `the line "bind"`},
		"no secret":           {file: "bind 192.0.2.1", refusal: `a line "masterauth"`},
		"no secret, alone":    {file: "bind 192.0.2.1", alone: true, addr: closed},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fake{stored: []byte("192.0.2.1")}
			if !c.alone {
				f.others = []transport.Target{{}}
			}
			_, err := f.start(t, c.file)
			checkError(t, err, c.refusal)
			if f.self.RaftAddr != c.addr {
				t.Errorf("the port is at %q, want %q", f.self.RaftAddr, c.addr)
			}
		})
	}
}

func TestFindMember(t *testing.T) {
	f := &fake{}
	p, err := f.start(t, usual)
	testenv.Must(t, err)
	members := []fsm.Member{
		f.self,
		{ID: "n2", RaftAddr: "192.0.2.2:7379", RespAddr: "127.0.0.1:6379"},
		{ID: "n3", RaftAddr: "192.0.2.3:7379", RespAddr: "203.0.113.3:1", TLSPort: 2},
	}
	second, third := members[1].RaftAddr, members[2].RaftAddr
	for _, c := range []struct {
		addr    string
		answers map[string]error
		want    string
	}{
		{"203.0.113.3:1", nil, "n3"},
		{"192.0.2.1:6379", nil, "n1"},
		{"192.0.2.1:6380", nil, ""},
		{"127.0.0.1:6379", map[string]error{second: nil}, "n1"},
		{"127.0.0.1:6380", map[string]error{second: nil}, ""},
		{"198.51.100.2:6379", map[string]error{second: nil}, "n2"},
		{"198.51.100.2:6379", map[string]error{second: nil, third: nil}, ""},
		{"192.0.2.2:6379", nil, ""},
		{"192.0.2.2:6379", map[string]error{second: transport.ErrDial}, "n2"},
		{"192.0.2.2:6380", map[string]error{second: transport.ErrDial}, ""},
		{"192.0.2.3:2", map[string]error{third: transport.ErrDial}, "n3"},
	} {
		f.answers = c.answers
		if got, ok := p.FindMember(context.Background(), members, c.addr); got.ID != c.want || ok != (c.want != "") {
			t.Errorf("%s with the answers %v is %q, want %q", c.addr, c.answers, got.ID, c.want)
		}
	}
}
