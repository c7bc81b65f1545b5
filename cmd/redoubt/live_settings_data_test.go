package main

import (
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/launcher"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// These are the trials of the settings that delete data, or tell of it.

// trialValueBytes lets about 50 keys fit into a maxmemory of 1mb, and 150 into 2mb.
const trialValueBytes = 10_000

// fill writes keys with a prefix, and counts the writes that get OOM.
func (tr *trial) fill(n *bedNode, prefix string, count int) (refused int) {
	tr.Helper()
	c, value := tr.connect(n), strings.Repeat("x", trialValueBytes)
	for i := range count {
		reply := replyText(c.Do("SET", prefix+strconv.Itoa(i), value))
		if strings.HasPrefix(reply, "OOM") {
			refused++
		} else if reply != "OK" {
			tr.Fatalf("a write of %s%d: %s", prefix, i, reply)
		}
	}
	return refused
}

func (tr *trial) expectRoom(n *bedNode, prefix string, count int) {
	tr.Helper()
	if refused := tr.fill(n, prefix, count); refused > 0 {
		tr.Fatalf("%d of %d writes of %s* got OOM", refused, count, prefix)
	}
}

func (tr *trial) expectFull(n *bedNode, prefix string, count int) {
	tr.Helper()
	if tr.fill(n, prefix, count) == 0 {
		tr.Fatalf("none of %d writes of %s* got OOM", count, prefix)
	}
}

func (tr *trial) expectKeys(n *bedNode, prefix string, want int) {
	tr.Helper()
	if got := countKeys(n, prefix); got != want {
		tr.Fatalf("%d keys of %s* are left, want %d", got, prefix, want)
	}
}

func countKeys(n *bedNode, prefix string) int { return len(strings.Fields(n.ask("KEYS", prefix+"*"))) }

func tryMaxmemory(tr *trial) {
	n := tr.start("--maxmemory-evict-keys", "cache:*")
	tr.expectRoom(n, "cache:", 50)
	tr.expectRoom(n, "job:", 120)
	tr.set(n, "1mb")
	n.await("the cache is evicted", func() bool { return countKeys(n, "cache:") == 0 })
	tr.expectFull(n, "job:more:", 1)
	tr.expectKeys(n, "job:", 120)
	tr.set(n, "0")
	tr.expectRoom(n, "cache:", 50)
	tr.expectKeys(n, "cache:", 50)
}

func tryEvictKeys(tr *trial) {
	n := tr.start("--maxmemory", "2mb", "--maxmemory-evict-keys", "job:* cache:*")
	tr.expectRoom(n, "job:", 30)
	time.Sleep(5 * time.Second) // LRU would now choose the jobs first.
	tr.set(n, "cache:*")
	tr.expectRoom(n, "cache:", 200)
	tr.expectKeys(n, "job:", 30)

	tr.set(n, "")
	cached := countKeys(n, "cache:")
	tr.expectFull(n, "other:", 30)
	tr.expectKeys(n, "cache:", cached)
	tr.set(n, "cache:*")
	tr.expectRoom(n, "other:", 30)
}

func tryPolicy(tr *trial) {
	n := tr.start("--maxmemory", "1mb")
	tr.expectFull(n, "a:", 120)
	tr.set(n, "allkeys-lru")
	tr.expectRoom(n, "b:", 30)
	tr.set(n, "noeviction")
	older := countKeys(n, "a:")
	tr.expectFull(n, "c:", 30)
	tr.expectKeys(n, "a:", older)
}

// With one sample the victim is any key. With 64 it is an old one, as long as a third of the keys are old.
func trySamples(tr *trial) {
	n := tr.start("--maxmemory", "2mb", "--maxmemory-policy", "allkeys-lru", "--maxmemory-samples", "1")
	const recent = 90
	recentLeft := func() int {
		n.expect("OK", "FLUSHALL")
		tr.expectRoom(n, "old:", 200)
		time.Sleep(5 * time.Second)
		tr.expectRoom(n, "recent:", recent)
		return countKeys(n, "recent:")
	}
	if recentLeft() == recent {
		tr.Fatal("one sample spares all recent keys, so this trial proves nothing")
	}
	tr.set(n, "64")
	if left := recentLeft(); left != recent {
		tr.Errorf("%d of %d recent keys are left", left, recent)
	}
}

// useCount returns the counter by which LFU ranks a key.
func (tr *trial) useCount(n *bedNode, key string) int {
	tr.Helper()
	count, err := strconv.Atoi(n.ask("OBJECT", "FREQ", key))
	testenv.Must(tr, err)
	return count
}

func tryLFUFactor(tr *trial) {
	n := tr.start("--maxmemory", "1mb", "--maxmemory-policy", "allkeys-lfu", "--lfu-decay-time", "0")
	n.expect("OK", "SET", "k", "v")
	tr.set(n, "0") // Each read counts.
	const reads = 20
	before := tr.useCount(n, "k")
	for range reads {
		n.expect("v", "GET", "k")
	}
	if counted := tr.useCount(n, "k") - before; counted != reads {
		tr.Errorf("%d of %d reads were counted", counted, reads)
	}
}

func tryLFUDecay(tr *trial) {
	n := tr.start("--maxmemory", "1mb", "--maxmemory-policy", "allkeys-lfu", "--lfu-decay-time", "0")
	n.expect("OK", "SET", "k", "v")
	before := tr.useCount(n, "k")
	tr.set(n, "1")
	time.Sleep(time.Minute)
	if after := tr.useCount(n, "k"); after >= before {
		tr.Errorf("within a minute the counter went from %d to %d", before, after)
	}
}

func tryActiveExpiry(tr *trial) {
	n := tr.start()
	tr.set(n, "no")
	n.expect("OK", "SET", "k", "v", "PX", "100")
	time.Sleep(5 * time.Second)
	removed := func() bool { return strings.Contains(n.ask("INFO", "stats"), "\nexpired_keys:1\r") }
	if removed() {
		tr.Fatal("the key was removed in the background")
	}
	tr.set(n, "yes")
	n.await("the key is removed", removed)
}

func tryKeyspaceEvents(tr *trial) {
	n := tr.start()
	subscriber := tr.connect(n)
	replyText(subscriber.Do("SUBSCRIBE", "__keyspace@0__:k"))
	expectFirstMessage := func(want string) {
		tr.Helper()
		n.expect("OK", "SET", "k", "v")
		n.expect("1", "PUBLISH", "__keyspace@0__:k", "no event")
		if got := replyText(subscriber.Receive()); got != "message __keyspace@0__:k "+want {
			tr.Fatalf("got %q, want %q", got, want)
		}
	}
	expectFirstMessage("no event")
	tr.set(n, "K$")
	expectFirstMessage("set")
}

// archiveTime returns a field of INFO that is a time in the archive.
func archiveTime(n *bedNode, field string) time.Time {
	millis, _ := strconv.ParseInt(infoField(n, field), 10, 64)
	return time.UnixMilli(millis)
}

// startArchived returns a node whose archive has a first write.
func (tr *trial) startArchived() *bedNode {
	n := tr.start("--archive-url", "file://"+tr.bed.newDir())
	before := time.Now()
	time.Sleep(time.Second)
	n.expect("OK", "SET", "k", "first")
	n.await("the archive has the write", func() bool { return archiveTime(n, "archive_to_ms").After(before) })
	return n
}

func tryRetention(tr *trial) {
	n := tr.startArchived()
	oldestAfterWrites := func() time.Time {
		for range 20 {
			n.expect("OK", "SET", "k", "v")
			time.Sleep(time.Second)
		}
		return archiveTime(n, "archive_from_ms")
	}
	changed := time.Now()
	tr.set(n, "4s")
	if oldest := oldestAfterWrites(); !oldest.After(changed) {
		tr.Fatalf("the archive still reaches back %v", time.Since(oldest))
	}
	changed = time.Now()
	tr.set(n, "1h")
	if oldest := oldestAfterWrites(); oldest.After(changed) {
		tr.Errorf("the archive reaches back only %v", time.Since(oldest))
	}
}

func tryArchiveInterval(tr *trial) {
	n := tr.startArchived()
	tr.set(n, "30s")
	time.Sleep(2 * time.Second) // The former interval ends.
	n.expect("OK", "SET", "k", "second")
	time.Sleep(2 * time.Second)
	written := time.Now()
	n.expect("OK", "SET", "k", "third")
	time.Sleep(5 * time.Second)
	isArchived := func() bool { return !archiveTime(n, "archive_to_ms").Before(written.Truncate(time.Millisecond)) }
	if isArchived() {
		tr.Fatal("the write was uploaded before the interval had ended")
	}
	n.await("the archive has the write", isArchived)
}

// startOnDisk returns a node that tells when it syncs. The volumes of a simulation are in memory, where no sync counts.
func (tr *trial) startOnDisk(flags ...string) *bedNode {
	launcher.NeedDisk(tr)
	return tr.start(append(flags, "--dir", tr.TempDir())...)
}

func (tr *trial) expectSync(n *bedNode, want string) {
	tr.Helper()
	if got := infoField(n, "raft_log_sync"); got != want {
		tr.Fatalf("the log's sync policy is %s, want %s", got, want)
	}
}

func tryAppendfsync(tr *trial) {
	n := tr.startOnDisk("--lose-acknowledged-writes", "--appendfsync", "no")
	tr.expectSync(n, "no")
	tr.set(n, "always")
	tr.expectSync(n, "always")
}

func tryLosingWrites(tr *trial) {
	n := tr.startOnDisk("--lose-acknowledged-writes", "--appendfsync", "no")
	tr.expectSync(n, "no")
	tr.set(n, "no")
	tr.expectSync(n, "always")
}
