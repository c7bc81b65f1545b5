package pitr

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// withDigest returns an archive with one digest, to which suffix is added. The value between the check and its digest is
// large enough to make a player hash early.
func withDigest(t *testing.T, suffix string, valueBytes int) *s3test.Memory {
	n, store := newNode(firstID), &s3test.Memory{}
	n.Do("SET a 1")
	index := n.Append(fsm.EntryCompare, nil)
	sum := n.Machine.TakeCheckpoint().Digest(func(w io.Writer) io.Writer { return w })
	n.Do("SET large " + strings.Repeat("v", valueBytes))
	n.Do("SET a 2")
	h := newHistory(t, store, n).base(1).segment(1, n.Applied()-1)
	batch := h.NewBatch(h.point(n.Applied() - 1))
	e, _ := n.Entry(n.Applied())
	testenv.Must(t, batch.Add(e))
	batch.AddDigest(archive.Digest{Index: index, Sum: sum + suffix})
	_, err := batch.Put(t.Context())
	testenv.Must(t, err)
	return store
}

func drilled(t *testing.T, store *s3test.Memory, o DrillOptions) *DrillResult {
	t.Helper()
	r, err := sourceOf(t, store).Drill(t.Context(), o)
	testenv.Must(t, err)
	return r
}

func TestDrill(t *testing.T) {
	for _, valueBytes := range []int{1, 5 << 20} {
		store := withDigest(t, "", valueBytes)
		if r := drilled(t, store, DrillOptions{NoRecord: true}); !r.Passed || len(store.Names(".drill")) > 0 {
			t.Errorf("%+v, %q", r, store.Names(""))
		}
		r := drilled(t, store, DrillOptions{})
		notes, err := archive.LoadNotes(t.Context(), store, firstID)
		testenv.Must(t, err)
		if r.Plan.Digests != (Digests{Equal: 1}) || r.MemoryBytes == 0 || r.DataBytes < int64(valueBytes) ||
			!slices.Equal(notes.Drills, []archive.Drill{r.Drill}) {
			t.Errorf("%+v, %+v, %+v", r, r.Plan, notes)
		}
	}
}

func TestDifferentDigestFailsUnlessAccepted(t *testing.T) {
	store := withDigest(t, "other", 1)
	m, plan := extracted(t, sourceOf(t, store), Selection{})
	expect(t, m, "GET a", "2")
	testenv.Contains(t, strings.Join(plan.Warnings, "\n"), "may not be what the cluster had", "at entry 4")
	testenv.Contains(t, fmt.Sprint(plan.Check(safeguard.Accepted{})), "--accept-wrong-data")
	testenv.Must(t, plan.Check(safeguard.Accepted{safeguard.Exactness: true}))
	if r := drilled(t, store, DrillOptions{}); r.Passed || len(store.Names("failed.drill")) != 1 {
		t.Errorf("%+v, %q", r, store.Names(""))
	}
}

func TestLostEndIsNoticed(t *testing.T) {
	n, store := newNode(firstID), &s3test.Memory{}
	n.Do("SET a 1")
	h := newHistory(t, store, n).base(1).segment(1, 2)
	sign := archive.Sign{Run: h.Run.ID, Timeline: h.Run.Timeline, Last: h.point(3)}
	testenv.Must(t, archive.PutNote(t.Context(), store, firstID, sign))
	testenv.Contains(t, drilled(t, store, DrillOptions{}).Failure, "newest objects are missing")
	_, lacking := extracted(t, sourceOf(t, store), Selection{})
	testenv.Contains(t, fmt.Sprint(lacking.Check(safeguard.Accepted{})), "--lose-recent-writes")
	testenv.Contains(t, strings.Join(verified(t, store).Problems, "\n"), "newest objects are missing")
}

func TestVerifyWithoutTheKey(t *testing.T) {
	//lint:ignore SA1019 Existing archives have classic keys.
	key, err := age.GenerateX25519Identity()
	testenv.Must(t, err)
	n, store := newNode(firstID), &s3test.Memory{}
	for range 3 {
		n.Do("INCR n")
	}
	n.Do("SET large " + strings.Repeat("v", 1<<20)) // The last base has two blocks.
	h := newHistory(t, store, n)
	h.To, err = archive.ParseRecipients(key.Recipient().String())
	testenv.Must(t, err)
	h.Run.Key = h.To.Tag()
	h.base(1).segment(1, 4).segment(4, 6).base(6)
	if v := verified(t, store); !v.ChecksumsOnly || len(v.Problems) > 0 || len(v.Works) != 1 {
		t.Errorf("%+v", v)
	}
	for _, name := range store.Names("") {
		damaged := store.Clone()
		damaged.Edit(name, func(b []byte) []byte { b[len(b)/2] ^= 1; return b })
		if v := verified(t, damaged); len(v.Problems) != 1 || !strings.Contains(v.Problems[0], name) {
			t.Errorf("damage in %s: %+v", name, v)
		}
	}

	// Only the receipt shows that a whole block is gone from the end.
	base := sourceOf(t, store).catalog.Clusters[0].Shards[0].Timelines[0].Bases[1]
	testenv.Must(t, archive.PutNote(t.Context(), store, firstID, base.Receipt()))
	store.Edit(base.Objects()[0].Name, func(b []byte) []byte { return b[:strings.LastIndex(string(b), "RDAR")] })
	testenv.Contains(t, strings.Join(verified(t, store).Problems, "\n"), "when it was read back")
	st, err := sourceOf(t, store).Status()
	testenv.Must(t, err)
	if len(st.Shards[0].Damaged) != 1 || st.Shards[0].Timelines[0].Bases != 1 {
		t.Errorf("%+v", st)
	}
}
