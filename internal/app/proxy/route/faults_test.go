package route

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// While shards come, slots move and connections break, an application gets the replies of a single server.
func TestFaultsDoNotShow(t *testing.T) {
	for seed := range testenv.Size(200, 3000) {
		w, single := newWorld(t, 1), newWorld(t, 1)
		w.random = rand.New(rand.NewPCG(uint64(seed), 1))
		w.cluster.Shared.Order = relay.Order(seed % 3)
		pipeline := w.randomPipeline()
		a, reference := w.connect(), single.connect()
		reference.send(strings.Join(pipeline, ","))
		single.pass(time.Second)
		for piece := range slices.Chunk(pipeline, 1+w.random.IntN(len(pipeline))) {
			a.send(strings.Join(piece, ","))
			for range w.random.IntN(12 * len(piece)) {
				w.step(w.now.Add(time.Second))
				w.strike(a)
			}
		}
		w.pass(time.Minute)
		if got, want := a.take(), reference.take(); got != want {
			t.Fatalf("seed %d: %q\ngot  %s\nwant %s", seed, pipeline, got, want)
		}
		if !maps.Equal(w.values, single.values) || (w.cluster.Shared.Order == relay.ByConnection && !slices.Equal(w.appended, single.appended)) {
			t.Fatalf("seed %d: the writes ran as %v, and left %v", seed, w.appended, w.values)
		}
		if !messagesWaited(w.appended, single.appended) {
			t.Fatalf("seed %d: the writes and messages ran as %q, want %q", seed, w.appended, single.appended)
		}
	}
}

// messagesWaited reports whether each message was published once, and after all that was sent before it.
func messagesWaited(ran, sent []string) bool {
	latest := -1
	for _, value := range sent {
		at := slices.Index(ran, value)
		if at < 0 || (at < latest && strings.HasPrefix(value, messagePrefix)) {
			return false
		}
		latest = max(latest, at)
	}
	return len(ran) == len(sent)
}

func (w *world) randomKey() string { return string(rune('a' + w.random.IntN(4))) }

func (w *world) randomPipeline() (pipeline []string) {
	templates := []string{
		"APPEND k #", "APPEND k #", "APPEND k #", "GET k", "MULTI,PING,APPEND k #,GET k,EXEC", "MULTI,GET k,EXEC",
		"MULTI,APPEND k #,EXEC", "MULTI,APPEND k #,GET k k,EXEC", "PING", "TIME", "SELECT 0", "PUBLISH ch #",
	}
	if w.random.IntN(2) == 0 { // These keep scatters short.
		templates = append(templates, "MULTI,APPEND k #,DISCARD", "SELECT #", "DBSIZE", "APPEND k #,BLPOP k 0", "RESET",
			"MULTI,GET k,PUBLISH ch #,EXEC")
	}
	if w.cluster.Shared.Order == relay.Split {
		templates = append(templates, "MGET a k c b a", "MSET k # d #")
	}
	for i := range 20 {
		fill := strings.NewReplacer("k", w.randomKey(), "#", fmt.Sprint(i))
		pipeline = append(pipeline, strings.Split(fill.Replace(templates[w.random.IntN(len(templates))]), ",")...)
	}
	return pipeline
}

// strike may cause a fault. A connection that is lost runs some of its commands before that, and the others later.
func (w *world) strike(a *app) {
	shard := w.shards[w.random.IntN(len(w.shards))]
	switch l, n := a.transportAt(shard), w.random.IntN(40); {
	case n < 2 && len(w.shards) < 3:
		w.addShard()
	case n < 6:
		w.move(w.randomKey(), shard)
	case n == 6:
		w.publish()
	case n < 10 && l != nil:
		lost := l.conn
		for lost.ready() && w.random.IntN(3) > 0 {
			lost.run()
		}
		l.lose(relay.Closed)
		w.later = append(w.later, func() {
			for lost.ready() {
				lost.run()
			}
		})
	}
}
