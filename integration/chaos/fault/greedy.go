package fault

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// greedyKinds send small commands that ask for much memory. A node may carry them out or refuse them, but not die.
var greedyKinds = []*Kind{
	{Name: "greedy-writes", inject: greedy(greedyWrites)},
	{Name: "greedy-replies", inject: greedy(greedyReplies)},
}

const (
	documentBytes  = 256 << 10
	stringBytesMax = 512 << 20 // Redis's limit
	// greedyScale stands in for the memory limit if there is none.
	greedyScale   = 32 << 20
	greedyGap     = 100 * time.Millisecond
	greedyTimeout = 5 * time.Second
)

// appetite builds commands that make about as many bytes as n documents have, from keys of one slot.
type appetite struct {
	tag string
	n   int
}

type commands = [][]string

func (a appetite) key(name string) string { return a.tag + name }
func (a appetite) doc() string            { return a.key("doc") }
func (a appetite) result(i int) string    { return a.key("result" + strconv.Itoa(i)) }
func (a appetite) stringBytes() int       { return min(a.n*documentBytes, stringBytesMax) - 1 }

// each returns n commands.
func (a appetite) each(command func(i int) []string) (out commands) {
	for i := range a.n {
		out = append(out, command(i))
	}
	return out
}

// sources creates a document, a set of one document, and a list that refers to the document n times.
func (a appetite) sources() commands {
	doc := strings.Repeat("x", documentBytes)
	return commands{{"DEL", a.key("list")}, {"SET", a.doc(), doc}, {"SADD", a.key("set"), doc},
		append([]string{"RPUSH", a.key("list")}, slices.Repeat([]string{"doc"}, a.n)...)}
}

func (a appetite) cleanup() []string {
	del := []string{"DEL", a.doc(), a.key("set"), a.key("list")}
	for i := range a.n {
		del = append(del, a.result(i))
	}
	return del
}

func (a appetite) sort(name string, more ...string) commands {
	return commands{append([]string{name, a.key("list"), "BY", "nosort", "GET", a.key("*")}, more...)}
}

// script runs a body n times, with the document in KEYS[1] and a result in KEYS[i+1].
func (a appetite) script(body string) commands {
	text := "local all = {} for i = 1, #KEYS - 1 do " + body + " end return all"
	eval := []string{"EVAL", text, strconv.Itoa(a.n + 1), a.doc()}
	for i := range a.n {
		eval = append(eval, a.result(i))
	}
	return commands{eval}
}

func (a appetite) copies() commands {
	return a.each(func(i int) []string { return []string{"COPY", a.doc(), a.result(i), "REPLACE"} })
}

func (a appetite) ranges() commands {
	return a.each(func(i int) []string { return []string{"SETRANGE", a.result(i), strconv.Itoa(documentBytes), "x"} })
}

func (a appetite) gets() commands {
	return a.each(func(int) []string { return []string{"GET", a.doc()} })
}

func transaction(c commands) commands {
	return slices.Concat(commands{{"MULTI"}}, c, commands{{"EXEC"}})
}

var greedyWrites = []func(appetite) commands{
	func(a appetite) commands { return a.sort("SORT", "STORE", a.result(0)) },
	func(a appetite) commands {
		return commands{{"SETRANGE", a.result(0), strconv.Itoa(a.stringBytes()), "x"}}
	},
	func(a appetite) commands {
		return commands{{"SETBIT", a.result(0), strconv.Itoa(8 * a.stringBytes()), "1"}, {"BITOP", "NOT", a.result(1), a.result(0)}}
	},
	appetite.copies,
	appetite.ranges,
	func(a appetite) commands { return transaction(a.copies()) },
	func(a appetite) commands { return transaction(a.ranges()) },
	func(a appetite) commands { return a.script("redis.call('COPY', KEYS[1], KEYS[i+1], 'REPLACE')") },
	func(a appetite) commands {
		return a.script(fmt.Sprintf("redis.call('SETRANGE', KEYS[i+1], %d, 'x')", documentBytes))
	},
}

var greedyReplies = []func(appetite) commands{
	func(a appetite) commands {
		return commands{append([]string{"MGET"}, slices.Repeat([]string{a.doc()}, a.n)...)}
	},
	func(a appetite) commands { return commands{{"SRANDMEMBER", a.key("set"), strconv.Itoa(-a.n)}} },
	func(a appetite) commands { return a.sort("SORT") },
	func(a appetite) commands { return a.sort("SORT_RO") },
	appetite.gets,
	func(a appetite) commands { return transaction(a.gets()) },
	func(a appetite) commands { return transaction(append(a.gets(), []string{"INCR", a.result(0)})) },
	func(a appetite) commands { return a.script("all[i] = redis.call('GET', KEYS[1])") },
}

// greedy returns a fault that keeps sending the recipes, at sizes from harmless to several times the memory limit.
func greedy(recipes []func(appetite) commands) injection {
	return func(_ context.Context, f *Fault) (string, error) {
		c, r := f.c, rand.New(rand.NewPCG(f.r.Uint64(), 0))
		limit := int(cmp.Or(c.o.MemoryLimit, greedyScale) / documentBytes)
		sizes := []int{limit/64 + 2, limit/8 + 2, limit/2 + 2, limit + 2, 3*limit + 2}
		ctx, cancel := context.WithCancel(c.ctx)
		var wg sync.WaitGroup
		wg.Go(func() {
			sent, refused := 0, 0
			for ok := true; ok; ok = tick.Sleep(ctx, greedyGap) {
				a := appetite{"{" + c.fillerKey + "}", sizes[r.IntN(len(sizes))]}
				victims, err := leaderMostly(ctx, c, r)
				if err != nil {
					continue
				}
				all := slices.Concat(a.sources(), recipes[r.IntN(len(recipes))](a), commands{a.cleanup()})
				sent++
				if victims[0].flood(all) {
					refused++
				}
			}
			// A connection that the node has closed leaves its results behind. If this fails too, the next greedy
			// fault removes them.
			_ = c.doAnywhere(c.ctx, pollTimeout, appetite{"{" + c.fillerKey + "}", slices.Max(sizes)}.cleanup()...)
			c.o.Log("greedy: %d attempts, of which %d met an OOM error", sent, refused)
		})
		f.onEnd(func() error { cancel(); wg.Wait(); return nil })
		return fmt.Sprintf("up to %d MiB", slices.Max(sizes)*documentBytes>>20), nil
	}
}

// flood pipelines commands and discards the replies, which may be too large to keep. It reports whether it saw an OOM
// error.
func (n *Node) flood(all commands) bool {
	conn, err := n.connect(pollTimeout)
	if err != nil {
		return false
	}
	defer conn.Close()
	var request []byte
	for _, args := range append(all, []string{"QUIT"}) {
		request = respclient.AppendCommand(request, args...)
	}
	_ = conn.SetDeadline(time.Now().Add(greedyTimeout))
	var replies oomFinder
	if _, err := conn.Write(request); err == nil {
		_, _ = io.Copy(&replies, conn) // The node may hang up on a greedy client.
	}
	return replies.found
}

type oomFinder struct{ found bool }

func (o *oomFinder) Write(b []byte) (int, error) {
	o.found = o.found || bytes.Contains(b, []byte("OOM "))
	return len(b), nil
}
