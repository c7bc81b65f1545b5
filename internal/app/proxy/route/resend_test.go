package route

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// While a shard is down or a slot has no owner, a client that resends its pipeline as go-redis does repeats no write.
func TestResendingClientRepeatsNoWrite(t *testing.T) {
	resent := 0
	for seed := range testenv.Size(600, 10000) {
		w := newWorld(t, 3)
		w.random = rand.New(rand.NewPCG(uint64(seed), 3))
		w.cluster.Shared.Order = relay.Order(seed % 3)
		pipeline := slices.DeleteFunc(w.randomPipeline(), func(c string) bool { return strings.HasPrefix(c, "BLPOP") })
		if seed%2 == 0 {
			w.shards[w.random.IntN(3)].down = true
		} else {
			w.move(w.randomKey(), nil)
		}
		for range 3 {
			a := w.connect()
			a.send(strings.Join(pipeline, ","))
			w.pass(time.Minute)
			if got := a.take(); !strings.HasPrefix(got, "-CLUSTERDOWN") && got != "closed" {
				break
			}
			resent++
		}
		if ran := slices.Sorted(slices.Values(w.appended)); len(slices.Compact(ran)) < len(w.appended) {
			t.Fatalf("seed %d: %q has run as %q", seed, pipeline, w.appended)
		}
	}
	if resent == 0 {
		t.Error("no pipeline has been sent again")
	}
}

func TestSelectOutlastsAShardThatIsDown(t *testing.T) {
	w, client, a, b := inSlotOrder(t)
	client.do("GET a, GET b", "*")
	b.down = true
	client.transportAt(b).lose(relay.Died)
	client.outwait("GET b, SELECT 0, APPEND a 1", "-NOTAPPLIED clusterdown: * +OK 01")

	a.replies["SELECT"] = "-ERR DB index is out of range\r\n"
	client.outwait("APPEND a 2, APPEND b 2, SELECT 99", "012 -CLUSTERDOWN* +OK")
	w.pass(time.Second)
	b.down = false
	client.do("DBSIZE, SELECT 0, APPEND a 3", "*closed")
	if w.values["a"] != "012" {
		t.Errorf("a write has run behind a SELECT that a shard refuses, and left %q", w.values["a"])
	}
}
