package nodesim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// The resender behind the proxy sends a whole pipeline again when go-redis 9.23 does at its defaults: if the connection
// ends, or if the reply to the first command has one of a few codes. go-redis does not look at the other replies. Each
// write increments a key of its own, so the key tells how often the write has run.

const (
	resendsMax   = 3
	resendPause  = 10 * time.Millisecond
	resendPeriod = 3 * clerkPeriod / 2
	// libraryTimeout is when go-redis gives up on a reply. The resender then sends nothing again.
	libraryTimeout = 5 * time.Second
)

// resentCodes lacks NOTAPPLIED, with which the proxy refuses a command if another of its pipeline may have run.
var resentCodes = []string{"CLUSTERDOWN", "TRYAGAIN", "LOADING", "READONLY", "MASTERDOWN", "NOREPLICAS"}

// isResent reports whether go-redis sends a pipeline with these replies again.
func isResent(replies []respclient.Value) bool {
	code, _, _ := strings.Cut(replies[0].Str, " ")
	return replies[len(replies)-1].Str == unknown.Str || replies[0].IsError() && slices.Contains(resentCodes, code)
}

// resentWrite is the INCR of a new key. mayHaveRun is set unless all attempts were refused, as with NOTAPPLIED.
type resentWrite struct {
	key        string
	mayHaveRun bool
}

type resender struct {
	a      *proxied
	conn   *proxiedConn
	random *rand.Rand
	// doubtful has the writes that got an error, until their keys have been read.
	doubtful []resentWrite
}

func (a *proxied) runResender(random *rand.Rand) {
	r := &resender{a: a, conn: &proxiedConn{library: a.w.outside, login: a.w.login()}, random: random}
	defer r.conn.close()
	for number := 0; a.awaitTurn(resendPeriod); number++ {
		if history := a.history(); history != "" && a.proxy.Load().Protected() {
			r.sendPipeline(number, history)
		}
	}
}

// sendPipeline spreads its keys over the slots, so that some shards may run their part while another is down.
func (r *resender) sendPipeline(number int, history string) {
	var commands [][]string
	writes := map[int]*resentWrite{} // by their places in commands
	for i := range 2 + r.random.IntN(4) {
		key := fmt.Sprintf("p:resent:%d:%d", number, i)
		if r.random.IntN(4) == 0 {
			commands = append(commands, []string{"GET", key})
			continue
		}
		commands = append(commands, []string{"INCR", key})
		writes[i] = &resentWrite{key: key}
	}
	var replies []respclient.Value
	began := time.Now()
	for attempt := 0; ; attempt++ {
		sent := time.Now()
		replies = r.conn.exchange(commands, func() {})
		for i, write := range writes {
			write.mayHaveRun = write.mayHaveRun || !replies[i].IsError() || isUnknown(replies[i], nil)
		}
		if attempt == resendsMax || !isResent(replies) || time.Since(sent) > libraryTimeout {
			break
		}
		r.a.w.notef("pipeline %d is sent again after %q", number, replies[0].Text())
		time.Sleep(resendPause << attempt)
	}
	if r.a.history() != history || began.UnixNano() <= r.a.restarted.Load() {
		return
	}
	failed := false
	for i, reply := range replies {
		failed = failed || reply.IsError()
		switch write := writes[i]; {
		case write == nil:
		case reply.IsError():
			r.doubtful = append(r.doubtful, *write)
		default:
			r.check(*write, reply.Int)
		}
	}
	if !failed {
		r.checkDoubtful()
	}
}

func (r *resender) checkDoubtful() {
	for ; len(r.doubtful) > 0; r.doubtful = r.doubtful[1:] {
		reply := r.conn.exchange([][]string{{"GET", r.doubtful[0].key}}, func() {})[0]
		if reply.IsError() {
			return
		}
		runs, _ := strconv.ParseInt(reply.Str, 10, 64) // A missing key counts as 0.
		r.check(r.doubtful[0], runs)
	}
}

func (r *resender) check(write resentWrite, runs int64) {
	switch {
	case runs > 1:
		r.a.w.violatef("a resent write has run twice behind the proxy: %s is %d", write.key, runs)
	case runs == 1 && !write.mayHaveRun:
		r.a.w.violatef("a refused write has run behind the proxy: %s", write.key)
	}
}
