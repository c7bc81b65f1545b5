package store

import (
	"fmt"
	"maps"
	"math"
	"math/rand"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestCollisionChains compares a keyspace full of hash collisions with a plain map, while snapshots are held.
func TestCollisionChains(t *testing.T) {
	for seed := range int64(testenv.Size(15, 50)) {
		c := &chains{ks: NewKeyspace(&Usage{}), rng: rand.New(rand.NewSource(seed)), model: map[string]string{}, deadlines: map[Deadline]bool{}}
		for step := range 200 {
			c.step(fmt.Sprint(step))
			if problem := c.check(); problem != "" {
				t.Fatalf("seed %d, step %d: %s", seed, step, problem)
			}
		}
	}
}

type chains struct {
	ks           *Keyspace
	gen          uint32
	rng          *rand.Rand
	model        map[string]string // value by name
	deadlines    map[Deadline]bool
	held         *Keyspace // a snapshot, whose original contents follow
	heldContents map[string]string
}

func (c *chains) step(val string) {
	name := string(rune('a' + c.rng.Intn(8)))
	hash := uint64(name[0]) % 3
	at := int64(c.rng.Intn(4))
	v := StringValue([]byte(val)) // an integer
	if c.rng.Intn(2) == 0 {
		val += strings.Repeat("x", c.rng.Intn(2)*InlineBytesMax)
		v = RawValue(val)
	}
	it := c.ks.Get(hash, []byte(name))
	forget := func() {
		if it != nil {
			delete(c.deadlines, Deadline{it.ExpireAt(), hash, name})
		}
	}
	note := func() {
		c.model[name] = val
		if at != 0 {
			c.deadlines[Deadline{at, hash, name}] = true
		}
	}
	switch op := c.rng.Intn(8); {
	case op == 0:
		c.gen++
		c.held = c.ks.Snapshot()
		c.heldContents = contents(c.held)
	case op <= 2:
		forget()
		delete(c.model, name)
		c.ks.Remove(hash, name, c.gen)
	case op <= 4 && it != nil:
		forget()
		val = c.model[name]
		c.ks.SetDeadline(hash, it, at, c.gen)
		note()
	case op <= 6 && it != nil && it.Gen == c.gen && it.SetValue(v):
		c.model[name] = val
	default:
		forget()
		c.ks.Put(hash, NewItem(name, v, at, c.gen))
		note()
	}
}

func (c *chains) check() string {
	indexed := map[Deadline]bool{}
	c.ks.Deadlines.Ascend(Deadline{At: math.MinInt64}, func(d Deadline) bool { indexed[d] = true; return true })
	switch {
	case !maps.Equal(contents(c.ks), c.model) || c.ks.Keys != len(c.model):
		return fmt.Sprintf("%d keys %v, want %v", c.ks.Keys, contents(c.ks), c.model)
	case !maps.Equal(indexed, c.deadlines):
		return fmt.Sprintf("deadlines %v, want %v", indexed, c.deadlines)
	case c.held != nil && !maps.Equal(contents(c.held), c.heldContents):
		return "a snapshot changed"
	}
	return ""
}

func contents(ks *Keyspace) map[string]string {
	out := map[string]string{}
	for it := range ks.Each {
		out[it.Key()] = it.Value().Text()
	}
	return out
}
