package compat

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/pace"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// TestHLLBytes runs random PFADD and PFMERGE commands on Redis and Redoubt. The encoded strings and the estimates must
// be identical. Some strings are copied from Redis, and some are constructed from many short runs.
func TestHLLBytes(t *testing.T) {
	t.Parallel()
	p := startBoth(t)
	for range pace.Scaled(200) {
		p.hllStep()
	}
}

var hllKeys = []string{"a", "b", "c", "d", "e"}

// twoServers sends the same commands to Redis and Redoubt.
type twoServers struct {
	t              *testing.T
	redis, redoubt *respclient.Conn
	rng            *rand.Rand
}

func startBoth(t *testing.T) *twoServers {
	t.Helper()
	p := &twoServers{t: t, redis: talk.Dial(t, oracle.StartRedis(t)), redoubt: talk.Dial(t, testnode.Start(t)), rng: rand.New(rand.NewPCG(7, 7))}
	return p
}

// both sends a command to both servers, whose replies must agree.
func (p *twoServers) both(args ...string) respclient.Value {
	p.t.Helper()
	a, b := talk.MustDo(p.t, p.redis, args...), talk.MustDo(p.t, p.redoubt, args...)
	if x, y := fmt.Sprintf("%+v", a), fmt.Sprintf("%+v", b); x != y {
		p.t.Fatalf("%.100q: redis %.3000s, ours %.3000s", args, x, y)
	}
	return a
}

func (p *twoServers) hllStep() {
	p.t.Helper()
	key, other := p.oneOf(hllKeys...), p.oneOf(hllKeys...)
	switch p.rng.IntN(12) {
	case 0:
		p.both("PFMERGE", key, other, p.oneOf(hllKeys...))
	case 1:
		p.both("DEL", key)
	case 2:
		p.both("SET", key, string(p.runs()))
		for range 20 {
			p.both("PFADD", key, strconv.Itoa(p.rng.Int()))
			p.both("GET", key)
		}
	case 3:
		p.copyFromRedis(key)
	default:
		p.both(append([]string{"PFADD", key}, p.elements()...)...)
	}
	p.both("GET", key)
	p.both("PFCOUNT", key, "none")
	p.both("PFCOUNT", key, other)
	if p.rng.IntN(20) == 0 && p.both("EXISTS", key).Int == 1 {
		p.both("PFDEBUG", "GETREG", key)
	}
}

func (p *twoServers) oneOf(words ...string) string { return words[p.rng.IntN(len(words))] }

// elements returns a random number of elements, often from a range that is small enough to produce duplicates.
func (p *twoServers) elements() []string {
	out := make([]string, []int{0, 1, 3, 20, 200}[p.rng.IntN(5)])
	most := []int{300, 5000, 1 << 40}[p.rng.IntN(3)]
	for i := range out {
		out[i] = strconv.Itoa(p.rng.IntN(most))
	}
	return out
}

// copyFromRedis copies a string to Redoubt after Redis has cached the cardinality in its header. Redoubt must report
// the same count.
func (p *twoServers) copyFromRedis(key string) {
	p.t.Helper()
	n := talk.MustDo(p.t, p.redis, "PFCOUNT", key)
	v := talk.MustDo(p.t, p.redis, "GET", key)
	if v.IsNull() {
		return
	}
	talk.MustDo(p.t, p.redoubt, "SET", key, v.Str)
	if got := talk.MustDo(p.t, p.redoubt, "PFCOUNT", key); got.Int != n.Int {
		p.t.Fatalf("a string of Redis: %d elements by ours, %d by Redis", got.Int, n.Int)
	}
}

// runs returns a valid sparse HyperLogLog, usually near the size limit, with runs that PFADD will split and merge.
func (p *twoServers) runs() []byte {
	var out []byte
	most := []int{50, 2000, 2900, 2982, 3100}[p.rng.IntN(5)]
	left := 1 << 14
	for len(out) < most { // runs cover at most four registers, so some remain
		n := 1 + p.rng.IntN(4)
		kind := byte(0)
		if p.rng.IntN(5) > 0 {
			kind = 0x80 | byte(p.rng.IntN(2))<<2
		}
		out = append(out, kind|byte(n-1))
		left -= n
	}
	out = append(out, 0x40|byte((left-1)>>8), byte(left-1))
	return slices.Concat([]byte("HYLL\x01"), make([]byte, 10), []byte{0x80}, out)
}
