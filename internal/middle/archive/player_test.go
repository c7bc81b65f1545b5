package archive_test

import (
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/testkit/archivetest"
	"github.com/redoubtdb/redoubt/internal/testkit/s3test"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const clusterID = "0123456789abcdef0123456789abcdef"

func entries(n *archivetest.Node, from uint64) iter.Seq2[archive.Entry, error] {
	return func(yield func(archive.Entry, error) bool) {
		for index := from; index <= n.Applied() && yield(n.Entry(index)); index++ {
		}
	}
}

// archived returns an archive with a base at the first entry, and all later ones.
func archived(t testing.TB, n *archivetest.Node) (archive.Reader, *archive.Timeline) {
	w := archive.Writer{Store: &s3test.Memory{}, Run: archive.NewRun(n.IDs())}
	first, _ := n.Entry(1)
	base, _ := n.Copy(1).Snapshot()
	_, err := w.PutBase(t.Context(), archive.Point{}.After(first), base.Write)
	testenv.Must(t, err)
	testenv.Must(t, w.PutEntries(t.Context(), archive.Point{}.After(first), entries(n, 2)))
	s, err := archive.LoadShard(t.Context(), w.Store, clusterID)
	testenv.Must(t, err)
	return archive.Reader{Store: w.Store}, s.Timelines[0]
}

func TestReplayStopsBeforeACommand(t *testing.T) {
	call := func(words string) (args [][]byte) {
		for word := range strings.FieldsSeq(words) {
			args = append(args, []byte(word))
		}
		return args
	}
	units := command.AppendCall(nil, 0, call("SET a 1"))
	units = command.AppendTxn(units, nil, []command.Call{{Args: call("SET b 1")}, {DB: 1, Args: call("SET c 1")}})
	units = command.AppendCall(units, 0, call("FLUSHALL"))
	n := archivetest.NewNode(clusterID)
	term := n.Elect()
	for _, index := range []uint64{
		n.Append(fsm.EntryCalls, units),
		n.Append(fsm.EntryForwarded, append(fsm.AppendForwarded(nil, term, false), units...)),
	} {
		r, tl := archived(t, n)
		for number, keys := range []int{0, 0, 1, 3, -1} {
			to := archive.Target{Before: archive.Position{Index: index, Command: number}}
			m, _, err := r.Replay(t.Context(), tl, to, archive.Options{})
			if keys < 0 {
				testenv.Contains(t, fmt.Sprint(err), "has no command 4")
			} else if err != nil || m.Snapshot().Keys() != keys {
				t.Errorf("%s: not %d keys, or %v", to, keys, err)
			}
		}
	}
}

func TestReplayStopsAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := archivetest.NewNode(clusterID)
		start := time.Now().UnixMilli()
		for i := range 3 {
			time.Sleep(time.Second)
			n.Do(fmt.Sprint("SET a", i, " 1"))
			n.Do(fmt.Sprint("SET b", i, " 1"))
		}
		r, tl := archived(t, n)
		for after, want := range map[int64]any{
			0: 0, 999: 0, 1000: 2, 2500: 4, 3000: 6, -1: "begins later", 3001: "ends earlier",
		} {
			m, _, err := r.Replay(t.Context(), tl, archive.Target{Time: start + after}, archive.Options{})
			if text, refused := want.(string); refused {
				testenv.Contains(t, fmt.Sprint(err), text, "nearest moment that works")
				if e, _ := errors.AsType[*archive.UnreachableError](err); e.PastEnd() != (after > 0) {
					t.Errorf("%d ms: %v", after, err)
				}
			} else if err != nil || m.Snapshot().Keys() != want {
				t.Errorf("after %d ms: not %d keys, or %v", after, want, err)
			}
		}
	})
}

func TestPlayerStepsThroughSeveralBlocks(t *testing.T) {
	n := archivetest.NewNode(clusterID)
	for i := range 10 {
		n.Do(fmt.Sprint("SET a", i, " ", strings.Repeat("x", 300<<10)))
	}
	r, tl := archived(t, n)
	p, err := r.Play(t.Context(), tl, archive.Through(1), archive.Options{})
	testenv.Must(t, err)
	defer p.Close()
	testenv.Must(t, p.Run(archive.Through(6)))
	if e, err := p.Peek(); err != nil || e.Index != 7 || p.Run(archive.Through(5)) == nil {
		t.Fatalf("entry %d is next, or the player goes back: %v", e.Index, err)
	}
	for err == nil {
		err = p.Step()
	}
	if err != io.EOF || p.Machine.Digest() != n.Machine.Digest() {
		t.Errorf("another state at %s: %v", p.At(), err)
	}
}

func TestEntriesOfAnotherHistoryAreRefused(t *testing.T) {
	n := archivetest.NewNode(clusterID)
	fork := n.Copy(n.Do("SET a 1"))
	n.Do("SET a 2")
	n.Do("SET a 3")
	own, _ := n.Entry(3)
	foreign, _ := fork.Entry(fork.Do("SET a 2"))
	r, tl := archived(t, n)
	for e, err := range r.Entries(t.Context(), tl, archive.Point{}.After(own)) {
		if err != nil || e.Index != 4 {
			t.Errorf("entry %d: %v", e.Index, err)
		}
	}
	for _, err := range r.Entries(t.Context(), tl, archive.Point{}.After(foreign)) {
		if errors.Is(err, archive.ErrDisagree) {
			return
		}
	}
	t.Error("the entries continue another history")
}

func TestForeignNamesAreIgnoredAndLaterVersionsRefused(t *testing.T) {
	n := archivetest.NewNode(clusterID)
	n.Do("SET a 1")
	r, _ := archived(t, n)
	segment := r.Store.(*s3test.Memory).Names(".seg")[0]
	for _, name := range []string{
		"notes.txt", "v1/x", "v2/notes", segment + ".bak", strings.Replace(segment, "/0000", "/", 1),
	} {
		testenv.Must(t, r.Store.Put(t.Context(), name, []byte("x")))
	}
	if c, err := archive.Load(t.Context(), r.Store); err != nil || c.Clusters[0].Shards[0].Objects != 2 {
		t.Fatalf("%+v, %v", c, err)
	}
	testenv.Must(t, r.Store.Put(t.Context(), "v2"+segment[2:], []byte("x")))
	if _, err := archive.Load(t.Context(), r.Store); !errors.Is(err, archive.ErrVersion) {
		t.Errorf("a later version: %v", err)
	}
}

func TestEveryFlippedBitIsNoticed(t *testing.T) {
	n := archivetest.NewNode(clusterID)
	n.Do("SET a 1")
	r, tl := archived(t, n)
	store := r.Store.(*s3test.Memory)
	for _, name := range store.Names("") {
		object, _ := store.Get(t.Context(), name)
		for at := range object {
			flip := func(b []byte) []byte { b[at] ^= 1 << (at % 8); return b }
			store.Edit(name, flip)
			_, _, err := r.Replay(t.Context(), tl, archive.Target{}, archive.Options{})
			if !errors.Is(err, archive.ErrDamaged) {
				t.Fatalf("byte %d of %s: %v", at, name, err)
			}
			store.Edit(name, flip)
		}
	}
}

func TestParsePosition(t *testing.T) {
	for text, valid := range map[string]bool{
		"12": true, "12.3": true, "0": false, "12.0": false, "12.": false, "1.2.3": false, "": false,
	} {
		if p, err := archive.ParsePosition(text); (err == nil) != valid || valid && p.String() != text {
			t.Errorf("%q: %v, %v", text, p, err)
		}
	}
}

func TestPrivateKeyAsRecipientIsNotRepeated(t *testing.T) {
	if _, err := archive.ParseRecipients("AGE-SECRET-KEY-1QQQ"); err == nil || strings.Contains(err.Error(), "QQQ") {
		t.Error(err)
	}
}

// BenchmarkReplay replays entries of 20 SETs, as 50 clients without pipelines make them.
func BenchmarkReplay(b *testing.B) {
	const entries, sets = 10_000, 20
	n := archivetest.NewNode(clusterID)
	for i := range entries {
		var commands []string
		for j := range sets {
			commands = append(commands, fmt.Sprintf("SET key:%012d %064d", (i*sets+j)*7919%100_000, i))
		}
		n.Do(commands...)
	}
	r, tl := archived(b, n)
	for b.Loop() {
		_, _, err := r.Replay(b.Context(), tl, archive.Target{}, archive.Options{})
		testenv.Must(b, err)
	}
	b.ReportMetric(float64(b.N*entries*sets)/b.Elapsed().Seconds(), "SETs/s")
}
