package feeds

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// feedTail is "redoubt feed tail" on the feed f, whose keys are counters. It runs as a user who may only read them.
type feedTail struct {
	*testcluster.Process
	t       *testing.T
	command []string
}

var addTailUser = []string{"ACL", "SETUSER", "tail", "on", ">secret", "+get", "+xread", "+xlen", "+feed|info", "~__feed__:f*", "%R~n:*"}

func startFeedTail(t *testing.T, c *testcluster.Cluster) *feedTail {
	c.Do("FEED", "CREATE", "f", "PREFIX", "1", "n:")
	c.Do(addTailUser...)
	dir := t.TempDir()
	command := []string{
		testcluster.Binary(t), "feed", "tail", "f", "--addr", strings.Join(c.Addrs(), ","), "--user", "tail",
		"--password", "secret", "--resume", filepath.Join(dir, "position"),
	}
	return &feedTail{testcluster.Execute(t, "tail", filepath.Join(dir, "lines"), command...), t, command}
}

// counters returns the last printed value of each key. It fails if a value is left out, or unless mayRepeat, repeated.
func (f *feedTail) counters(mayRepeat bool) map[string]int {
	f.t.Helper()
	last := map[string]int{}
	for text := range strings.Lines(f.Log()) {
		var line struct {
			Op, Key string
			Value   any
		}
		if json.Unmarshal([]byte(text), &line) != nil || line.Op != "put" {
			continue // a warning, or a line that is being written
		}
		n, _ := strconv.Atoi(fmt.Sprint(line.Value))
		if n != last[line.Key]+1 && (!mayRepeat || n > last[line.Key]) {
			f.t.Fatalf("%s follows the value %d", text, last[line.Key])
		}
		last[line.Key] = n
	}
	return last
}

// await waits until the tail has printed the values that the keys have in the clusters that owner returns.
func (f *feedTail) await(mayRepeat bool, owner func(key string) *testcluster.Cluster) {
	f.t.Helper()
	want := map[string]int{}
	for _, key := range counterKeys {
		want[key], _ = strconv.Atoi(owner(key).Do("GET", key).Str)
	}
	testcluster.Await(f.t, fmt.Sprint("the tail prints ", want), func() bool {
		if !f.Running() {
			f.t.Fatalf("the tail has ended: %s", f.Log()[max(len(f.Log())-1000, 0):])
		}
		return maps.Equal(f.counters(mayRepeat), want)
	})
}

// counterKeys has a key in each quarter of the slots.
var counterKeys = []string{"n:{b}", "n:{c}", "n:{d}", "n:{a}"}

// counterWriter increments the counters at whichever node takes them.
type counterWriter struct {
	t       *testing.T
	addrs   atomic.Pointer[[]string]
	rounds  atomic.Int64
	stopped atomic.Bool
	done    sync.WaitGroup
}

func startCounterWriter(t *testing.T, addrs []string) *counterWriter {
	w := &counterWriter{t: t}
	w.addrs.Store(&addrs)
	w.done.Go(func() {
		for !w.stopped.Load() {
			acks := 0
			for _, key := range counterKeys {
				for _, addr := range *w.addrs.Load() {
					if _, err := testcluster.Ask(addr, "INCR", key); err == nil {
						acks++
					}
				}
			}
			if acks >= len(counterKeys) {
				w.rounds.Add(1)
			}
		}
	})
	t.Cleanup(w.stop)
	return w
}

func (w *counterWriter) awaitWrites() {
	w.t.Helper()
	goal := w.rounds.Load() + 5
	testcluster.Await(w.t, "all counters are written", func() bool { return w.rounds.Load() >= goal })
}

func (w *counterWriter) stop() {
	w.stopped.Store(true)
	w.done.Wait()
}

func TestFeedTail(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, DefaultTimeouts: true})
	tail, w := startFeedTail(t, c), startCounterWriter(t, c.Addrs())
	c.Await("the tail prints", func() bool { return len(tail.counters(false)) > 0 })
	c.Leader().Kill9()
	w.awaitWrites()
	tail.Term()
	tail.Relaunch()
	w.stop()
	tail.await(false, func(string) *testcluster.Cluster { return c })

	w = startCounterWriter(t, c.Addrs())
	w.awaitWrites()
	tail.Kill9()
	w.awaitWrites()
	tail.Relaunch()
	w.stop()
	tail.await(true, func(string) *testcluster.Cluster { return c })
	tail.Term()

	// A scan prints what exists, and a unit that is larger than a batch is printed whole.
	from := func(start string) (string, error) {
		out, err := exec.Command(tail.command[0], "feed", "tail", "f", "--addr", c.Leader().RespAddr, "--from", start,
			"--until-caught-up").CombinedOutput()
		return string(out), err
	}
	c.Do("EVAL", "for i = 1, 1500 do redis.call('SET', 'n:' .. i, 1) end", "0")
	if out, err := from("scan"); err != nil || strings.Count(out, `"cause":"scan"`) != 1500+len(counterKeys)+2 {
		t.Errorf("the scan ends with %v after %d lines: %.300s", err, strings.Count(out, "\n"), out)
	}
	if out, err := from("end"); err != nil || out != "" {
		t.Errorf("from the end, the tail prints %.300s and ends with %v", out, err)
	}

	c.Do("FEED", "ALTER", "f", "MAXBYTES", "64kb")
	out, err := exec.Command(tail.command[0], tail.command[1:]...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "FEEDGAP") || !strings.Contains(string(out), "--from scan") {
		t.Errorf("after a gap the tail ends with %v: %.300s", err, out)
	}
}

// TestFeedTailOnShards follows a cluster that gets a second shard, swaps slots and loses its first shard.
func TestFeedTailOnShards(t *testing.T) {
	testenv.FullOnly(t, "TestOrder of package follow")
	t.Parallel()
	options := testcluster.Options{Nodes: 1, Flags: []string{"--cluster-enabled", "yes"}}
	s := testcluster.StartShards(t, 1, options)
	first := s.All[0]
	owner := func(key string) *testcluster.Cluster { return s.Owner(key).Cluster }
	tail, w := startFeedTail(t, first.Cluster), startCounterWriter(t, s.Addrs())
	first.Await("the tail prints", func() bool { return len(tail.counters(false)) > 0 })

	second := s.Add(testcluster.Start(t, options))
	first.Await("the new shard refuses the tail", func() bool { return strings.Contains(tail.Log(), "still trying") })
	second.Do(addTailUser...)
	w.addrs.Store(new(s.Addrs()))
	low, high := testcluster.EvenSlots(0, 2), testcluster.EvenSlots(1, 2)
	s.Move(first, second, high)
	w.awaitWrites()

	// The tail finds a backlog in both shards, and each has to wait for the other.
	tail.Term()
	for range 2 {
		s.Move(first, second, low)
		s.Move(second, first, high)
		w.awaitWrites()
		low, high = high, low
	}
	tail.Relaunch()
	s.Move(first, second, low)
	w.awaitWrites()
	w.stop()
	tail.await(false, owner)

	s.AwaitIdle()
	s.Admin(slots.Request{Action: slots.ActionRemove, Shard: first.ID})
	s.All = s.All[1:]
	s.AwaitIdle()
	first.Stop()
	w = startCounterWriter(t, s.Addrs())
	w.awaitWrites()
	positionFile := tail.command[len(tail.command)-1]
	shardedPosition, err := os.ReadFile(positionFile)
	testenv.Must(t, err)
	s.Admin(slots.Request{Action: slots.ActionUnshard})
	w.awaitWrites()
	w.stop()
	tail.await(false, func(string) *testcluster.Cluster { return second.Cluster })

	// The position from before the unshard is still good.
	tail.Term()
	testenv.Must(t, os.WriteFile(positionFile, shardedPosition, 0o600))
	// The address that the tail was given is that of the removed shard.
	out, err := exec.Command(tail.command[0], "feed", "tail", "f", "--addr", second.Leader().RespAddr, "--resume", positionFile,
		"--until-caught-up").CombinedOutput()
	if err != nil || !strings.Contains(string(out), `"op":"put"`) {
		t.Errorf("after the unshard the tail ends with %v: %.300s", err, out)
	}
}
