package pipelines

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var (
	// The first few seeds from 4 on have the families of transactions and scripts.
	firstSeed = flag.Uint64("seed", 4, "first seed of the random mixes")
	seedCount = flag.Uint64("seeds", 0, "number of seeds at each address (default: by -short)")
)

var seedsForAllFamilies = uint64(len(families)+1) / 2

const (
	fewSeeds = 4

	// A mix that has failed is shrunk for at most shrinkTimeMax, with less patience for what does not arrive.
	shrinkTimeMax       = 15 * time.Second
	replyTimeout        = 15 * time.Second
	replyTimeoutShrinks = time.Second
)

// These commands are compared in INFO commandstats and MONITOR. Only a mix sends them, and none of its scripts.
var (
	countedWrites = strings.Fields("set incr del rename mset expireat hset rpush lpop xadd setrange zadd")
	countedOthers = strings.Fields("get mget exists hgetall lrange xread scan zunion zintercard multi exec discard watch select time echo")
)

// Each address has a cluster of its own, and thereby all that the audit trail allows.
//
//test:core
func TestMixes(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"main port", "proxy", "follower's standalone port", "follower's main port"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, archive := observedOptions(t, 2)
			c := testcluster.Start(t, o)
			leader, followers := c.Leader(), c.Followers()
			testnode.AwaitArchive(t, leader)
			e := endpoint{addr: leader.RespAddr, nodes: []*testcluster.Node{leader}, shortSeeds: seedsForAllFamilies}
			switch name {
			case "proxy":
				e.addr = c.StartProxy().Addr
				e.proxied = true
			case "follower's standalone port":
				e = endpoint{addr: followers[0].StandaloneAddr, nodes: followers, shortSeeds: fewSeeds}
			case "follower's main port":
				e = endpoint{addr: followers[0].RespAddr, nodes: followers, shortSeeds: fewSeeds}
			}
			e.system = newSystem(t, leader.RespAddr, feed{leader.Dial(), "__feed__:mix"})
			e.subscriber = e.nodes[0].Dial()
			do(t, e.subscriber, "SUBSCRIBE", "news")
			e.testSeeds(t)
			checkAuditPositions(t, archive, c)
		})
	}
}

//test:core
func TestMixesWithShards(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"main port", "proxy in connection order", "proxy in slot order"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o, _ := observedOptions(t, 1)
			shards := testcluster.StartShards(t, 2, o).All
			var nodes []*testcluster.Node
			var feeds []feed
			for _, shard := range shards {
				nodes = append(nodes, shard.Nodes[0])
				feeds = append(feeds, feed{shard.Nodes[0].Dial(), "__feed__:mix:" + shard.ID})
			}
			e := endpoint{addr: nodes[0].RespAddr, nodes: nodes[:1]}
			switch name {
			case "proxy in connection order":
				e = endpoint{addr: shards[0].StartProxy("--pipeline-order=connection").Addr, nodes: nodes, proxied: true}
			case "proxy in slot order":
				e = endpoint{addr: shards[0].StartProxy("--pipeline-order=slot").Addr, nodes: nodes, proxied: true, bySlot: true}
			}
			e.system = newSystem(t, shards[0].StartProxy("--split-without-atomicity-or-order").Addr, feeds...)
			e.shortSeeds = fewSeeds
			e.testSeeds(t)
		})
	}
}

// endpoint is an address at which mixes enter a system.
type endpoint struct {
	*system
	addr string
	// shortSeeds is the number of seeds with -short.
	shortSeeds uint64
	// nodes are those that get the commands.
	nodes []*testcluster.Node
	// subscriber is nil with shards, where messages may overtake each other.
	subscriber      *respclient.Conn
	proxied, bySlot bool
}

func (e endpoint) testSeeds(t *testing.T) {
	e.testMix(t, "the delicate mix", delicateMix(false))
	e.testMix(t, "the delicate mix", delicateMix(true))
	if !e.proxied || len(e.feeds) == 1 {
		e.testMix(t, "the caching mix", cachingMix())
	}
	for i := range cmp.Or(*seedCount, testenv.Size(e.shortSeeds, 150)) {
		seed := *firstSeed + i
		e.testMix(t, fmt.Sprintf("-seed %d -seeds 1", seed), randomMix(seed, e.proxied, len(e.feeds) > 1))
	}
}

func (e endpoint) testMix(t *testing.T, name string, m mix) {
	failure := e.compareWays(t, m, replyTimeout)
	if failure == nil {
		return
	}
	start := time.Now()
	m = m.shrink(func(smaller mix) bool {
		if time.Since(start) > shrinkTimeMax {
			return false
		}
		err := e.compareWays(t, smaller, replyTimeoutShrinks)
		failure = cmp.Or(err, failure)
		return err != nil
	})
	t.Fatalf("%s: %v\nThe mix, shrunk: %v", name, failure, m)
}

// outcome has the lines that a run has given, by their source.
type outcome map[string][]string

func (e endpoint) compareWays(t *testing.T, m mix, timeout time.Duration) error {
	var want outcome
	for _, w := range []way{oneByOne, whole, cut} {
		got, err := e.run(t, m, w, timeout)
		if w == oneByOne {
			want = got
		}
		if err := cmp.Or(err, firstDifference(got, want)); err != nil {
			return fmt.Errorf("sent %s: %w", w, err)
		}
	}
	return nil
}

// firstDifference begins with the replies, because they explain most.
func firstDifference(got, want outcome) error {
	lineAt := func(lines []string, i int) string {
		if i >= len(lines) {
			return "nothing"
		}
		return lines[i]
	}
	for _, source := range append([]string{"replies"}, slices.Sorted(maps.Keys(want))...) {
		for i := range max(len(got[source]), len(want[source])) {
			if g, w := lineAt(got[source], i), lineAt(want[source], i); g != w && mask(g) != mask(w) {
				return fmt.Errorf("line %d of the %s is\n    %s\nbut sent %s it is\n    %s", i+1, source, g, oneByOne, w)
			}
		}
	}
	return nil
}

// run sends a mix on a new connection.
func (e endpoint) run(t *testing.T, m mix, w way, timeout time.Duration) (outcome, error) {
	n := e.reset(t, m)
	endShortage := e.cause(t, m.shortage)
	for _, node := range e.nodes {
		node.Do("DBSIZE") // A follower answers once it has applied the reset.
	}
	s := sender{conn: talk.Dial(t, e.addr), mix: m, cache: map[string]bool{}}
	defer s.conn.Close()
	do(t, s.conn, "HELLO", strconv.Itoa(m.protocol), "AUTH", "app", "pass")
	if m.tracking != "" {
		do(t, s.conn, strings.Fields("CLIENT TRACKING "+m.tracking)...)
	}
	s.conn.Timeout = timeout

	observers := e.observe(t, m)
	err := s.send(n, w)
	if len(e.nodes) > 1 {
		maskScanPages(s.replies)
	}
	got := outcome{"replies": s.replies, "invalidations": s.invalidations}
	for _, source := range slices.Sorted(maps.Keys(observers)) {
		got[source] = observers[source]()
	}
	endShortage()
	got["data"] = e.data(t)
	if err != nil {
		return nil, err
	}
	return got, s.checkInvalidations(func(key string) { do(t, e.admin, "SET", key, "changed") })
}

// maskScanPages is for a scan of several shards, in which the proxy may return an empty page at any time.
func maskScanPages(replies []string) {
	for i, line := range replies {
		if command, _, isPage := strings.Cut(line, " => *"); isPage && strings.HasPrefix(command, "SCAN") {
			replies[i] = command + " => a page"
		}
	}
}

func (e endpoint) observe(t *testing.T, m mix) map[string]observer {
	all := map[string]observer{}
	for i, f := range e.feeds {
		all[fmt.Sprint("feed records of shard ", i)] = f.observe(t, e.bySlot)
	}
	if e.subscriber != nil {
		all["messages"] = observeMessages(t, e.nodes[0], e.subscriber)
	}
	counted := countedWrites
	if !e.proxied { // A proxy may repeat all but the writes that have run.
		counted = slices.Concat(countedWrites, countedOthers)
	}
	var audits, monitors []observer
	for i, n := range e.nodes {
		all[fmt.Sprint("commandstats of shard ", i)] = observeCalls(t, n, counted, !e.proxied)
		if m.monitored {
			monitors = append(monitors, observeMonitor(t, n, counted))
		}
		audits = append(audits, observeAudit(t, n))
	}
	for source, observers := range map[string][]observer{"audit trail": audits, "monitor": monitors} {
		if len(observers) == 1 {
			all[source] = observers[0]
		} else { // A command without keys may go to any shard.
			all[source] = inAnyOrder(observers...)
		}
	}
	if e.proxied {
		all["audit trail"] = withDistinctRefusals(all["audit trail"])
	}
	return all
}
