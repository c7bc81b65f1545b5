package nodesim

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/node/server"
	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// firstReads are pipelines that read the key k. The reply for "large" is more than the proxy holds for a verdict.
var firstReads = []string{
	"GET k",
	"MGET k other",
	strings.Repeat("GET k; ", 40) + "GET k",
	"GET; GET k",
	"GET large; GET k",
	"GET k; SELECT 0; GET k",
	"PING; GET k; TIME",
	"GET k; SET other 1; GET k",
	"EVAL return(redis.call('GET',KEYS[1])) 1 k",
	"EVAL_RO return(redis.call('GET',KEYS[1])) 1 k",
	"MULTI; GET k; EXEC",
	"GET k; MULTI; GET k; EXEC; MULTI; GET k; EXEC",
	"MULTI; GET; EXEC; GET k",
	"WATCH k; GET k; MULTI; GET k; EXEC",
}

// idleReader sends the same pipeline before and after an election.
type idleReader struct {
	conn          *respclient.Conn
	way, pipeline string
}

// sees reports whether a reply has the value.
func (r idleReader) sees(value string) (seen bool) {
	commands := strings.Split(r.pipeline, "; ")
	var requests []byte
	for _, command := range commands {
		requests = respclient.AppendCommand(requests, strings.Fields(command)...)
	}
	if r.conn.SendRaw(requests) != nil {
		return false
	}
	for range commands {
		reply, err := r.conn.Receive()
		if err != nil {
			break
		}
		seen = seen || reply.Str == value || slices.Contains(reply.Strings(), value)
	}
	return seen
}

// unseenElection has proxies and clients that hear only from a leader, while the others replace it.
type unseenElection struct {
	w       *world
	old     *machine
	proxies []*proxy.Proxy
	readers []idleReader
}

func (e *unseenElection) addReaders(way string, dial func() (*respclient.Conn, error)) {
	for _, pipeline := range firstReads {
		conn, err := dial()
		e.w.must(err)
		e.readers = append(e.readers, idleReader{conn, way, pipeline})
	}
}

func (e *unseenElection) connect() {
	beside := clusterclient.Options{Network: &host{board: e.w.board, machine: e.old}}
	for _, dedicated := range []bool{false, true} {
		p, err := proxy.Start(proxy.Config{
			Table: server.CommandTable(), Nodes: []string{e.old.standaloneAddr()}, Dial: beside, Dedicated: dedicated,
		})
		e.w.must(err)
		e.proxies = append(e.proxies, p)
		e.addReaders(fmt.Sprintf("a proxy (dedicated: %t)", dedicated), func() (*respclient.Conn, error) { return connectTo(p) })
	}
	for _, addr := range []string{e.old.respAddr(), e.old.standaloneAddr()} {
		e.addReaders(addr, func() (*respclient.Conn, error) { return clusterclient.Dial(e.w.ctx, addr, beside) })
	}
}

func (e *unseenElection) close() {
	for _, r := range e.readers {
		_ = r.conn.Close()
	}
	for _, p := range e.proxies {
		p.Close()
	}
}

// allCount reports whether a counter of each proxy has left zero.
func (e *unseenElection) allCount(name string) bool {
	return !slices.ContainsFunc(e.proxies, func(p *proxy.Proxy) bool {
		page := httptest.NewRecorder()
		p.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		_, value, found := strings.Cut(page.Body.String(), "\nredoubt_proxy_"+name+"_total ")
		return !found || strings.HasPrefix(value, "0\n")
	})
}

// warmUp gives each connection a confirmation, which must not count for its later reads.
func (e *unseenElection) warmUp() bool {
	_, err := e.w.admin(e.old).Do(e.w.ctx, e.old.respAddr(), "MSET", "k", "old", "large", strings.Repeat("x", 300<<10))
	e.w.must(err)
	return e.w.await(settleLimit, func() bool {
		confirming := e.allCount("reads_confirmed")
		return !slices.ContainsFunc(e.readers, func(r idleReader) bool { return !r.sees("old") }) && confirming
	})
}

// overwrite returns as soon as another leader has changed the key.
func (e *unseenElection) overwrite() bool {
	for end := time.Now().Add(settleLimit); time.Now().Before(end); time.Sleep(time.Millisecond) {
		for _, m := range without(e.old.shard.main, e.old) {
			if e.w.nodeOf(m).Leading() {
				_, err := e.w.admin(m).Do(e.w.ctx, m.respAddr(), "SET", "k", "new")
				return err == nil
			}
		}
	}
	return false
}

// play reports whether the reads have met a replaced leader that did not know it, and proxies that relied on it.
func (e *unseenElection) play() (met bool) {
	w := e.w
	e.connect()
	defer e.close()
	if !e.warmUp() {
		return false
	}
	var reading sync.WaitGroup
	defer reading.Wait()
	w.board.isolate(e.old)
	defer w.board.isolate()
	if !e.overwrite() {
		return false
	}
	for _, r := range e.readers {
		reading.Go(func() {
			if r.sees("old") {
				w.violatef("a stale read after an unseen election: %.60q at %s", r.pipeline, r.way)
			}
		})
	}
	time.Sleep(50 * time.Millisecond) // The rounds fail meanwhile, and the proxies repeat the reads.
	return w.nodeOf(e.old).Leading() && e.allCount("reads_repeated")
}

// A busy proxy stops confirming reads at its first failed round, long before there is another leader. So only an idle
// one shows whether it heeds the voters.
func TestFirstReadAfterAnUnseenElection(t *testing.T) {
	const electionsMax = 20 // The old leader may resign before a slow election has ended.
	moves = append(moves, move{name: "elect-unseen", make: func(w *world, m *machine) {
		for i := 0; i < electionsMax && w.settle(); i++ {
			e := unseenElection{w: w, old: w.leader(m.shard)}
			if e.play() {
				return
			}
		}
		w.violatef("nothing is proved: no proxy has repeated a read at a replaced leader")
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "chart", Moves: []string{"elect-unseen:first"}, Brief: true}.Run(t)
	if len(r.Violations) > 0 {
		t.Errorf("%q:\n%s", r.Violations, strings.Join(r.Trace, "\n"))
	}
}
