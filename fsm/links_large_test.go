package fsm

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
)

// With this limit, one large reply may have 4 MiB, and all replies to writes 12 MiB.
func newSmallLinkMachine(t *testing.T) *machine {
	m := newLinkMachine(t)
	m.SetResources(Resources{MemoryLimit: 256 << 20})
	return m
}

var largeJob = strings.Repeat("j", link.ReplyBytesMax+1)

func TestEveryPopKeepsALargeReply(t *testing.T) {
	for pop, push := range map[string]string{
		"RPOP q": "LPUSH q", "BRPOP q 0": "LPUSH q", "BLMOVE q r LEFT LEFT 0": "LPUSH q", "SPOP q": "SADD q",
		"BZPOPMIN q 0": "ZADD q 1", "GETDEL q": "SET q", "LRANGE q 0 0;LTRIM q 1 -1": "LPUSH q",
		"EVAL return(redis.call([[lpop]],KEYS[1])) 1 q":  "LPUSH q",
		"XREADGROUP GROUP g c NOACK STREAMS s >":         "XADD s * f",
		"XREADGROUP GROUP g c BLOCK 0 NOACK STREAMS s >": "XADD s * f",
	} {
		for _, waits := range []bool{false, strings.Contains(pop, "B")} {
			m := newSmallLinkMachine(t)
			call(t, m, "XGROUP", "CREATE", "s", "g", "0", "MKSTREAM")
			l := openLink(t, m, "u")
			if waits {
				l.run(1, pop)
			}
			call(t, m, append(strings.Fields(push), largeJob)...)
			if !waits {
				l.run(1, pop)
			}
			if got := flatText(l.settle(1)); !strings.Contains(got, largeJob) {
				t.Errorf("%s, waiting %t, is settled with %.80q", pop, waits, got)
			}
			l.run(2, "INCR n")
			if kept := m.LinkStats().ReplyBytes; kept > 1<<10 {
				t.Errorf("%s: %d bytes outlast the next batch", pop, kept)
			}
		}
	}
}

func TestLargeRepliesPushOutOnlyEachOther(t *testing.T) {
	m := newSmallLinkMachine(t)
	pop := func(job string) testLink {
		call(t, m, "LPUSH", "q", job)
		l := openLink(t, m, "u")
		l.run(1, "SET a 1", "RPOP q", "DEL a")
		return l
	}
	small, oldest := pop("small"), pop(largeJob)
	for range 12 {
		pop(largeJob)
	}
	largest := strings.Repeat("l", 4<<20)
	newest, tooLarge := pop(largest), pop(largest+"l")
	small.expectSettled(1, "OK", "small", "1")
	oldest.expectSettled(1, "OK", link.ErrReplyLost, "1")
	newest.expectSettled(1, "OK", largest, "1")
	tooLarge.expectSettled(1, "OK", link.ErrReplyLost, "1")
	if kept := m.LinkStats().ReplyBytes; kept > 12<<20 {
		t.Errorf("%d bytes are kept", kept)
	}
}

func TestPopsBeyondTheShareOfTheirBatchAreKept(t *testing.T) {
	m := newSmallLinkMachine(t)
	var jobs []string
	for _, letter := range []string{"a", "b", "c", "d"} {
		jobs = append(jobs, strings.Repeat(letter, 900<<10))
	}
	call(t, m, append([]string{"LPUSH", "q"}, jobs...)...)
	l := openLink(t, m, "u")
	l.run(1, slices.Repeat([]string{"RPOP q"}, len(jobs))...)
	l.expectSettled(1, jobs...)
}

// flood runs a command on new links, until their replies have far more bytes than the node keeps.
func flood(t *testing.T, m *machine, line string, replyBytes int) {
	const batchBytes, floodBytes = 1 << 20, 32 << 20
	batch := slices.Repeat([]string{line}, 1+batchBytes/2/replyBytes)
	for sum := 0; sum < floodBytes; sum += len(batch) * replyBytes {
		openLink(t, m, "u").run(1, batch...)
	}
}

func TestKeptRepliesOutlastReadsAndLargerReplies(t *testing.T) {
	m := newSmallLinkMachine(t)
	sizes := []int{10, 10_000, 900_000, 3_000_000}
	for i, size := range sizes {
		job := strings.Repeat("j", size)
		call(t, m, "LPUSH", "q", job)
		worker := openLink(t, m, "u")
		worker.run(1, "RPOP q")
		for _, other := range []int{4000, 10_000, 900_000} {
			call(t, m, "SET", "page", strings.Repeat("p", other))
			flood(t, m, "GET page", other)
		}
		for _, other := range sizes[i+1:] {
			call(t, m, "SET", "page", strings.Repeat("p", other))
			flood(t, m, "GETEX page", other)
		}
		if got := flatText(worker.settle(1)); got != job {
			t.Errorf("a job of %d bytes is pushed out: %.80s", size, got)
		}
	}
}

// Idle links keep their replies for a minute, and must not take all room meanwhile.
func TestKeptRepliesOfEachSizeFindRoom(t *testing.T) {
	m := newSmallLinkMachine(t)
	for _, size := range []int{4000, 10_000, 900_000, 4_000_000} {
		job := strings.Repeat("j", size)
		call(t, m, "SET", "job", job)
		flood(t, m, "GETEX job", size)
		worker := openLink(t, m, "u")
		worker.run(1, "GETDEL job")
		worker.expectSettled(1, job)
	}
	call(t, m, "SET", "page", "p")
	reader := openLink(t, m, "u")
	reader.run(1, "GET page")
	reader.expectSettled(1, "p")

	m.SetResources(Resources{MemoryLimit: 64 << 20})
	call(t, m, "DEL", "page")
	if kept := m.LinkStats().ReplyBytes; kept > 7<<20/2 {
		t.Errorf("%d bytes are kept under a lower limit", kept)
	}
}

func TestKeptRepliesOfATransactionAreLostOneByOne(t *testing.T) {
	m := newSmallLinkMachine(t)
	page, note, job := strings.Repeat("p", 100_000), strings.Repeat("n", 300), strings.Repeat("j", 1000)
	call(t, m, "MSET", "page", page, "note", note, "large", largeJob, "oversized", strings.Repeat("o", 5<<20))
	call(t, m, "RPUSH", "q", "tiny", job)
	l := openLink(t, m, "u")
	l.run(1, "GET page;LPOP q;GET note", "GET large;GET oversized;LPOP q;GET page", "GET note;GET oversized")
	const lost = link.ErrReplyLost
	l.expectSettled(1, page+" tiny "+note, largeJob+" "+lost+" "+job+" "+page, lost)
	flood(t, m, "GET page;INCR n", len(page))
	flood(t, m, "GETEX large", len(largeJob))
	l.expectSettled(1, lost+" tiny "+note, lost+" "+lost+" "+job+" "+lost, lost)
}

func TestKeptRepliesOfATransactionAtTheirLimits(t *testing.T) {
	m := newSmallLinkMachine(t)
	call(t, m, "MSET", "large", largeJob, "almost", strings.Repeat("a", 4<<20-20), "oversized", strings.Repeat("o", 5<<20))
	l := openLink(t, m, "u")
	// The node has no room left to record the empty call, which stands for a command that a node answers itself.
	l.run(1, "GET oversized;INCR n", "GETEX oversized", "GETEX almost;", "GET large;INCR n")
	flood(t, m, "GETEX large", len(largeJob))
	const lost = link.ErrReplyLost
	l.expectSettled(1, lost+" 1", lost, lost, lost+" 2")
}

func TestKeptRepliesOutlastALongPipeline(t *testing.T) {
	m := newSmallLinkMachine(t)
	job := strings.Repeat("j", 10_000)
	call(t, m, "SET", "job", job)
	call(t, m, "RPUSH", "q", "tiny")
	modest, greedy := openLink(t, m, "u"), openLink(t, m, "u")
	modest.run(1, "GETEX job")
	greedy.run(1, append(slices.Repeat([]string{"GETEX job"}, 2000), "LPOP q")...)
	flood(t, m, "EVAL return(string.rep('x',2e6)) 0", 2_000_000)
	modest.expectSettled(1, job)
	if got := greedy.settle(1).Elems[2000].Str; got != "tiny" {
		t.Errorf("the small job behind the long pipeline is settled with %q", got)
	}
}
