package nodesim

import (
	"bytes"
	"context"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// runLeaderKills kills one leader after the other under the clients of the proxy, until it is enough.
func runLeaderKills(t *testing.T, kills int, tamper func(network.Network) network.Network, enough func(*world) bool) Result {
	moves = append(moves, move{name: "kill-leaders", make: func(w *world, m *machine) {
		for i := 0; i < kills && !enough(w); i++ {
			if lead := w.leader(m.shard); lead != nil {
				w.challenge(m.shard, []*machine{lead})
			}
		}
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	return Scenario{Beginning: "chart", Moves: []string{"kill-leaders:first"}, Brief: true, proxied: true, tamper: tamper}.Run(t)
}

func TestKilledLeaderIsOnlyAPauseBehindTheProxy(t *testing.T) {
	kills := 40
	if testing.Short() {
		kills = 3
	}
	var settles uint64
	var known book
	var subscribers *audience
	r := runLeaderKills(t, kills, nil, func(w *world) bool {
		subscribers = &w.proxied.audience
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, m := range w.machines {
			if n := m.nodeLocked(); n != nil {
				settles = max(settles, n.Machine().LinkStats().Settles)
			}
		}
		for _, b := range w.proxied.books {
			known = *b
		}
		return false
	})
	if len(r.Violations) > 0 || settles == 0 || len(known.taken) == 0 {
		t.Errorf("%q, with %d SETTLEs and %d jobs:\n%s", r.Violations, settles, len(known.taken), strings.Join(r.Trace, "\n"))
	}
	if known.doubtfulCounts > 0 || known.doubtfulPops > 0 { // Each of them would also hide a fault from the checks.
		t.Errorf("%d counts and %d pops have an unknown outcome", known.doubtfulCounts, known.doubtfulPops)
	}
	if subscribers.closes.Load() > 0 || subscribers.heard.Load() == 0 {
		t.Errorf("subscribers were closed %d times, and heard %d messages", subscribers.closes.Load(), subscribers.heard.Load())
	}
	t.Logf("%d SETTLEs, %d jobs, %d messages", settles, len(known.taken), subscribers.heard.Load())
}

// Six seeds have shared and dedicated connections, and each order of pipelines.
func TestShardsComeAndGoBehindTheProxy(t *testing.T) {
	testenv.FullOnly(t, "TestProxyFollowsTheShards of integration/proxy")
	first := numberFromEnv(t, "REDOUBT_SIM_SEED", 0)
	y := newTally(t)
	for i := range numberFromEnv(t, "REDOUBT_SIM_RUNS", 6) {
		y.run(Scenario{Beginning: "outgrown", Moves: []string{"reshard:first"}, Seed: uint64(first + i), Brief: true, proxied: true})
	}
}

func TestBrokenConnectionsBeforeADeathCauseNoError(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPauseBehindTheProxy")
	moves = append(moves, move{name: "break-and-kill", make: func(w *world, m *machine) {
		for range 30 {
			lead := w.leader(m.shard)
			w.expectNoErrors(without(w.machinesOn(m.shard), lead)...)
			w.proxied.host.breakConnections()
			time.Sleep(time.Duration(w.random.Int64N(int64(flightTimeMax / 2))))
			w.provokeProxied()
			w.kill(lead)
			time.Sleep(3 * clerkPeriod)
			w.expectNoErrors()
			w.start(lead)
			w.settle()
		}
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "chart", Moves: []string{"break-and-kill:first"}, Brief: true, proxied: true}.Run(t)
	if len(r.Violations) > 0 {
		t.Errorf("%q:\n%s", r.Violations, strings.Join(r.Trace, "\n"))
	}
}

func TestSilentConnectionIsOnlyAPause(t *testing.T) {
	var settles uint64
	moves = append(moves, move{name: "silences", make: func(w *world, m *machine) {
		w.proxied.flawless.Store(true)
		defer w.proxied.flawless.Store(false)
		for range testenv.Size(3, 40) {
			w.silenceConnection(w.leader(m.shard))
		}
		time.Sleep(patience) // A client that hangs has then got its error.
		settles = w.nodeOf(m).Machine().LinkStats().Settles
	}})
	defer func() { moves = moves[:len(moves)-1] }()
	r := Scenario{Beginning: "chart", Moves: []string{"silences:first"}, Brief: true, proxied: true}.Run(t)
	if len(r.Violations) > 0 || settles == 0 {
		t.Errorf("%q, with %d SETTLEs:\n%s", r.Violations, settles, strings.Join(r.Trace, "\n"))
	}
}

// forgetful makes some replies to SETTLE say that nothing has run. The proxy then sends those commands again, as
// libraries do.
type forgetful struct {
	network.Network
	reply *regexp.Regexp
}

type forgetfulConn struct {
	net.Conn
	reply *regexp.Regexp
}

func (f forgetful) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := f.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return forgetfulConn{c, f.reply}, nil
}

func (c forgetfulConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.reply.Match(b[:n]) {
		n = copy(b, "*0\r\n")
	}
	return n, err
}

func TestChecksNoticeAProxyThatForgets(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPauseBehindTheProxy")
	const counts, pop = `^\*\d+\r\n:\d+\r\n\*2\r\n:`, `^\*1\r\n\*2\r\n\$\d+\r\np:jobs:`
	for violation, reply := range map[string]string{
		"counted twice behind the proxy": counts, "a job comes twice behind the proxy": counts,
		"a job is lost behind the proxy": pop,
	} {
		tamper := func(n network.Network) network.Network { return forgetful{n, regexp.MustCompile(reply)} }
		r := runLeaderKills(t, 300, tamper, func(w *world) bool {
			w.traceMu.Lock()
			defer w.traceMu.Unlock()
			return strings.Contains(strings.Join(w.violations, "\n"), violation)
		})
		testenv.Contains(t, strings.Join(r.Violations, "\n"), violation)
	}
}

// dawdling delivers the writes that runImpatient abandons late, even if their connection was closed meanwhile. Unless
// fences is set, it garbles the commands that fence a link.
type dawdling struct {
	network.Network
	fences bool
}

type dawdlingConn struct {
	net.Conn
	fences bool
	busy   chan struct{}
}

func (d dawdling) Dial(ctx context.Context, addr string) (net.Conn, error) {
	c, err := d.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return dawdlingConn{c, d.fences, make(chan struct{}, 1)}, nil
}

func (c dawdlingConn) Write(b []byte) (int, error) {
	c.busy <- struct{}{}
	defer func() { <-c.busy }()
	if bytes.Contains(b, []byte("p:rising")) && !bytes.Contains(b, []byte("LRANGE")) && !bytes.Contains(b, []byte("LTRIM")) {
		time.Sleep(clerkPeriod * 3 / 4)
	}
	if !c.fences {
		b = []byte(strings.NewReplacer("FENCE", "FUDGE", "RETURN", "RETAIN").Replace(string(b)))
	}
	return c.Conn.Write(b)
}

func (c dawdlingConn) Close() error {
	c.busy <- struct{}{}
	defer func() { <-c.busy }()
	return c.Conn.Close()
}

func TestOnlyTheFenceStopsALateWrite(t *testing.T) {
	testenv.FullOnly(t, "TestKilledLeaderIsOnlyAPauseBehindTheProxy")
	for _, fences := range []bool{true, false} {
		tamper := func(n network.Network) network.Network { return dawdling{n, fences} }
		r := runLeaderKills(t, 20, tamper, func(*world) bool { return false })
		if strings.Contains(strings.Join(r.Violations, "\n"), "has run late") == fences {
			t.Errorf("with fences=%v: %q", fences, r.Violations)
		}
	}
}
