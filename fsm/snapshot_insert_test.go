package fsm

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/process/workqueue"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// lateQueue runs each task as late as a queue may, which shows any buffer that the loader reuses too soon.
type lateQueue struct {
	pending []func()
	longest int
}

func (q *lateQueue) Submit(task func()) {
	q.pending = append(q.pending, task)
	q.runAllBut(workqueue.PendingMax)
	q.longest = max(q.longest, len(q.pending))
}

func (q *lateQueue) Wait() { q.runAllBut(0) }

func (q *lateQueue) runAllBut(n int) {
	for ; len(q.pending) > n; q.pending = q.pending[1:] {
		q.pending[0]()
	}
}

type queuedReader struct {
	io.Reader
	workqueue.Queue
}

// manyBatches returns a machine whose values lie on both sides of the sizes up to which items pack them.
func manyBatches(t *testing.T) *machine {
	m := sample(t)
	for i := range 2000 {
		n, text := fmt.Sprint(i), strings.Repeat(string(rune('a'+i%26)), i)
		mustApply(t, m, m.Index()+1, entryOf(testTime, i/1900,
			[]string{"SET", "string" + n, text, "EX", "1" + n},
			[]string{"HSET", "small" + text, "first", n, "other", text[:i%60]},
			[]string{"HSET", "big" + n, "number", n, "text", text},
			[]string{"HSET", fmt.Sprint("wide", i%7), n, n},
			[]string{"SADD", "set" + n, n, "x"},
			[]string{"RPUSH", "list" + n, n, "x"},
			[]string{"ZADD", "zset" + n, n, "x"}))
	}
	mustApply(t, m, m.Index()+1, entryOf(testTime, 0, []string{"SET", strings.Repeat("k", 1<<20), "a long name"}))
	return m
}

func TestEveryQueueRestoresTheSameState(t *testing.T) {
	m, late := manyBatches(t), new(lateQueue)
	data := snapshotOf(t, m)
	for _, q := range []workqueue.Queue{workqueue.Inline{}, new(workqueue.Background), late} {
		r := newMachine()
		testenv.Must(t, r.Restore(queuedReader{bytes.NewReader(data), q}))
		if r.Digest() != m.Digest() || r.Memory() != m.Memory() || !bytes.Equal(snapshotOf(t, r), data) {
			t.Errorf("%T: digest %s and memory %d, want %s and %d", q, r.Digest(), r.Memory(), m.Digest(), m.Memory())
		}
	}
	if late.longest != workqueue.PendingMax {
		t.Errorf("only %d batches were pending at once", late.longest)
	}
}

func TestDamageBehindPendingKeysChangesNothing(t *testing.T) {
	data, m := snapshotOf(t, manyBatches(t)), sample(t)
	before := m.Digest()
	for want, bad := range map[string][]byte{
		"cut off":               data[:len(data)/2],
		"the checksum is wrong": bytes.Replace(data, []byte("string1000"), []byte("strong1000"), 1),
		"is there twice":        bytes.ReplaceAll(data, []byte("\x85other"), []byte("\x85first")),
	} {
		q := new(lateQueue)
		err := m.Restore(queuedReader{bytes.NewReader(bad), q})
		if !errors.Is(err, ErrSnapshotCorrupt) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", want, err)
		}
		if len(q.pending) > 0 || m.Digest() != before {
			t.Errorf("%s: %d batches are pending, or the state has changed", want, len(q.pending))
		}
	}
}
