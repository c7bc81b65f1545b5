package main

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
)

// witnesses are clients that never retry. Each counts by appending the number of its call to a list of its own. At the
// end, the list shows whether each reply was true.
type witnesses struct {
	t    *testing.T
	addr string
	// mayLose is set while the operator takes the cluster back to an earlier state.
	mayLose  atomic.Bool
	stop     atomic.Bool
	acks     [witnessCount]atomic.Int64
	failures atomic.Int64
	wg       sync.WaitGroup
	calls    [witnessCount][]testimony // Each belongs to its client until wg is done.
}

const witnessCount = 8

// testimony is the reply to a call.
type testimony struct {
	length  int64 // of the list, if the call has succeeded
	failure string
	mayLose bool
}

// refusal matches the errors which promise that a command has not run.
var refusal = regexp.MustCompile(`^(CLUSTERDOWN|NOTAPPLIED|LOADING|ERR the command was not executed)`)

func startWitnesses(t *testing.T, addr string) *witnesses {
	w := &witnesses{t: t, addr: addr}
	for i := range witnessCount {
		w.wg.Go(func() { w.count(i) })
	}
	t.Cleanup(w.end)
	return w
}

func (w *witnesses) end() {
	w.stop.Store(true)
	w.wg.Wait()
}

func (w *witnesses) listOf(witness int) string { return w.addr + "/witness" + strconv.Itoa(witness) }

// count keeps its connection for as long as it can, except that the first client makes a new one for each call.
func (w *witnesses) count(i int) {
	for !w.stop.Load() {
		nc, err := bothways.Connect(w.t, w.addr)
		if err != nil {
			w.t.Errorf("the proxy takes no connection: %v", err)
			return
		}
		conn := respclient.NewConn(nc)
		conn.Timeout = testcluster.AwaitTimeout
		for open := w.logIn(conn); open && !w.stop.Load(); {
			open = w.call(conn, i) && i != 0
		}
		_ = conn.Close()
		time.Sleep(5 * time.Millisecond)
	}
}

func (w *witnesses) logIn(conn *respclient.Conn) bool {
	v, err := conn.Do("AUTH", password)
	if v.Kind == respclient.Error && !refusal.MatchString(v.Str) {
		w.t.Errorf("the right password gets %s", v.Str)
	}
	return err == nil && v.Kind != respclient.Error
}

// call reports whether the connection is still open.
func (w *witnesses) call(conn *respclient.Conn, i int) bool {
	mayLose := w.mayLose.Load()
	v, err := conn.Do("RPUSH", w.listOf(i), strconv.Itoa(len(w.calls[i])))
	reply := testimony{length: v.Int, mayLose: mayLose || w.mayLose.Load()}
	switch {
	case v.Kind == respclient.Error:
		reply.failure = v.Str
	case err != nil:
		reply.failure = "UNKNOWN after a disconnect: " + err.Error()
	}
	w.calls[i] = append(w.calls[i], reply)
	if reply.failure == "" {
		w.acks[i].Add(1)
	} else {
		w.failures.Add(1)
		time.Sleep(5 * time.Millisecond)
	}
	return err == nil
}

func (w *witnesses) awaitAcks() {
	w.t.Helper()
	for i := range w.acks {
		goal := w.acks[i].Load() + 10
		testcluster.Await(w.t, "a client goes on", func() bool { return w.acks[i].Load() >= goal })
	}
}

// outcomes counts calls. Those that were lost had been acknowledged while mayLose was set.
type outcomes struct{ kept, lost, refused, unknown int }

// finish compares the replies with the lists, which it reads without the proxy.
func (w *witnesses) finish(c *testcluster.Cluster) (seen outcomes) {
	w.end()
	failures := map[string]int{}
	for i, calls := range w.calls {
		places := map[string]int64{}
		for place, number := range c.Do("LRANGE", w.listOf(i), "0", "-1").Strings() {
			if places[number] != 0 {
				w.t.Errorf("call %s of client %d has run twice", number, i)
			}
			places[number] = int64(place) + 1
		}
		for number, reply := range calls {
			place := places[strconv.Itoa(number)]
			if !seen.judge(reply, place) {
				w.t.Errorf("call %d of client %d got %+v, and has place %d", number, i, reply, place)
			}
			if reply.failure != "" {
				failures[reply.failure]++
			}
		}
	}
	w.t.Logf("%+v: %v", seen, failures)
	return seen
}

// judge counts a reply, and reports whether it is true of an element at that place. Place 0 stands for a missing one.
func (o *outcomes) judge(reply testimony, place int64) bool {
	switch {
	case strings.HasPrefix(reply.failure, "UNKNOWN"):
		o.unknown++
		return true
	case reply.failure != "":
		o.refused++
		return place == 0 && refusal.MatchString(reply.failure)
	case place == 0:
		o.lost++
		return reply.mayLose
	}
	o.kept++
	return place == reply.length
}
