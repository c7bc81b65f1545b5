package atlas

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/proxy/members"
	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/app/proxy/route"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
)

var commands = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })

// noticeTime is enough for an Atlas to find a new shard, and to get its view.
const noticeTime = 3 * time.Second

// world has an Atlas, and is the network on which that finds one node for each of the shards A, B and so on.
type world struct {
	t       *testing.T
	atlas   *Atlas
	cluster *route.Cluster
	changes atomic.Int64

	mu sync.Mutex
	// views has what each shard says. One that has none is down.
	views   map[string]*link.Table
	version uint64
	watched []*watchedShard
}

// watchedShard is what stands for a shard in the Tables.
type watchedShard struct {
	*members.Directory
	ctx   context.Context
	relay relay.Shard
}

func (s *watchedShard) Relay() *relay.Shard { return &s.relay }

// recoveredB is a second generation of shard B, whose node is listed among the members of that.
const recoveredB = "B.1"

func addrOf(id string) string { return fmt.Sprint("127.0.0.1:", len(id), "0", id[0]) }

// simulate runs a test with a simulated clock. Each letter of seeds is a shard whose address the proxy is given.
func simulate(t *testing.T, seeds string, test func(*world)) { simulateWith(t, seeds, "", test) }

// simulateWith also takes the cluster that the operator has named, if any.
func simulateWith(t *testing.T, seeds, named string, test func(*world)) {
	log := slog.New(slog.DiscardHandler)
	shared := &relay.Shared{Table: commands(), Timeout: time.Second, Log: log}
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, cluster: &route.Cluster{Shared: shared}, views: map[string]*link.Table{}}
		cfg := members.Config{Cluster: named, SilenceMax: time.Second, NoteLinks: shared.NoteLinks, Log: log}
		cfg.Dial.Network = w
		cfg.LookUp = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
		for _, id := range seeds {
			cfg.Seeds = append(cfg.Seeds, addrOf(string(id)))
		}
		changed := func() { w.changes.Add(1) }
		w.atlas = New(t.Context(), Config{Members: cfg, Cluster: w.cluster, NewShard: w.newShard, Changed: changed})
		var wg sync.WaitGroup
		wg.Go(w.atlas.Run)
		t.Cleanup(wg.Wait)
		test(w)
	})
}

func (w *world) newShard(ctx context.Context, nodes *members.Directory) route.Shard {
	w.mu.Lock()
	defer w.mu.Unlock()
	s := &watchedShard{Directory: nodes, ctx: ctx}
	w.watched = append(w.watched, s)
	return s
}

// shard returns what has stood for a shard, which must have been watched exactly once.
func (w *world) shard(id string) *watchedShard {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	var found []*watchedShard
	for _, s := range w.watched {
		if s.Status().Cluster == id {
			found = append(found, s)
		}
	}
	if len(found) != 1 {
		w.t.Fatalf("shard %s has been watched %d times", id, len(found))
	}
	return found[0]
}

// say gives shards the views that parseView reads, and lets the Atlas notice.
func (w *world) say(views ...string) {
	for _, text := range views {
		view := parseView(text)
		w.setView(view.Self, view)
	}
	pass(noticeTime)
}

func (w *world) setView(id string, view *link.Table) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.version++
	if view != nil {
		view.Version = w.version
	}
	w.views[id] = view
}

func (w *world) viewOf(id string) *link.Table {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.views[id]
}

func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// expectTable compares the Table with one such as "A=0-4 B=5-9", or "only A" if it does not route.
func (w *world) expectTable(want string) {
	w.t.Helper()
	idOf := func(s route.Shard) string { return s.(*watchedShard).Status().Cluster }
	table := w.cluster.Table.Load()
	var rows []string
	for _, o := range table.Owners {
		if table.Routed {
			rows = append(rows, fmt.Sprint(idOf(o.Shard), "=", o.Slots))
		} else {
			rows = append(rows, "only "+idOf(table.Home))
		}
	}
	if got := strings.Join(rows, " "); got != want {
		w.t.Fatalf("the Table has %q, want %q", got, want)
	}
}

func (w *world) Listen(string) (net.Listener, error) { return nil, errors.ErrUnsupported }

func (w *world) Dial(_ context.Context, addr string) (net.Conn, error) {
	for _, id := range []string{"A", "B", "C", recoveredB} {
		if addrOf(id) == addr && w.viewOf(id) != nil {
			near, far := net.Pipe()
			go w.serve(id, far)
			return near, nil
		}
	}
	return nil, errors.New("connection refused")
}

func (w *world) serve(id string, nc net.Conn) {
	conn := respclient.NewConn(nc)
	defer conn.Close()
	for {
		request, err := conn.Receive()
		view := w.viewOf(id)
		if err != nil || view == nil {
			return
		}
		text, _ := json.Marshal(w.answer(id, view, request.Strings()[2:]))
		_, _ = fmt.Fprintf(nc, "$%d\r\n%s\r\n", len(text), text)
	}
}

// answer returns what the node of a shard says to a subcommand of REDOUBT LINK.
func (w *world) answer(id string, view *link.Table, args []string) any {
	switch args[0] {
	case "HELLO":
		return link.Hello{Cluster: id, FirstShard: "A", Led: true, Process: "p" + id}
	case "INFO":
		return link.Info{ID: id, Leader: id, Term: 1, Links: true, Upgraded: true, Table: view.Version}
	case "SHARDS":
		return view
	case "MEMBERS":
		if len(args) > 1 {
			id = args[1]
		}
		listed := []link.Member{{ID: id, Addr: addrOf(id)}}
		if id == "B" && w.viewOf(recoveredB) != nil {
			listed = append(listed, link.Member{ID: recoveredB, Addr: addrOf(recoveredB)})
		}
		return listed
	}
	return nil
}

// hangingNode is the Ports of a Session whose node answers everything up to the first batch.
type hangingNode struct {
	relay.Ports
	replies []string
	hangs   bool
}

func (n *hangingNode) Connect(relay.Route)        {}
func (n *hangingNode) AskVoters() uint64          { return 0 }
func (n *hangingNode) Verdict() relay.Verdict     { return relay.Unconfirmed }
func (n *hangingNode) Misplaced(relay.Place) bool { return false }
func (n *hangingNode) Admits(*link.Hello) bool    { return true }
func (n *hangingNode) Led() bool                  { return true }
func (n *hangingNode) Wake()                      {}
func (n *hangingNode) Close()                     {}

func (n *hangingNode) ToNode(b []byte) {
	for _, command := range strings.Split(string(b), "*")[1:] {
		n.hangs = n.hangs || strings.Contains(command, "NEXT")
		switch {
		case n.hangs:
		case strings.Contains(command, "HELLO"):
			n.replies = append(n.replies, "$2\r\n{}\r\n")
		case strings.Contains(command, "OPEN"):
			n.replies = append(n.replies, ":7\r\n")
		default:
			n.replies = append(n.replies, "+OK\r\n")
		}
	}
}

// giveUpWrite sends a write to a shard, and closes its Session before there is a reply.
func (w *world) giveUpWrite(id string) {
	w.t.Helper()
	node := new(hangingNode)
	s := relay.New(w.cluster.Shared, w.shard(id).Relay(), node, relay.Client{})
	s.FromClient(time.Now(), respclient.AppendCommand(nil, "INCR", rand.Text())) // An equal write would wait for the last one.
	s.Connected()
	for i := 0; i < len(node.replies); i++ {
		s.FromNode(time.Now(), []byte(node.replies[i]))
	}
	if !node.hangs {
		w.t.Fatalf("no write leaves for shard %s", id)
	}
	s.Abort()
}

// cancel carries out the cancellations of a shard, and reports whether there were any.
func (w *world) cancel(id string) bool {
	cancellations, done := w.cluster.Shared.Cancellations.Next(w.shard(id).Relay())
	done()
	return len(cancellations) > 0
}
