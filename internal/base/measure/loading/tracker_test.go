package loading

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestTrackerFollowsAStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := raft.NewInmemSnapshotStore()
		sink, err := store.Create(1, 100, 1, raft.Configuration{}, 0, nil)
		testenv.Must(t, err)
		_, err = sink.Write(make([]byte, 1000))
		testenv.Must(t, err)
		snapshots, err := store.List()
		testenv.Must(t, err)
		tracker := NewTracker(Log{First: 51, Last: 200, Bytes: 1500}, snapshots)
		expect := func(text, info string) {
			t.Helper()
			var fields []string
			p := tracker.Progress()
			p.Info(func(name string, value any) { fields = append(fields, fmt.Sprint(name, ":", value)) })
			if got := strings.Join(fields, " "); p.Done() || p.String() != text || !strings.HasSuffix(got, info) {
				t.Errorf("done: %v; it %s; %s", p.Done(), p, got)
			}
		}
		open := func() io.Reader {
			_, r, err := tracker.Watch(store).Open(sink.ID())
			testenv.Must(t, err)
			return r
		}

		expect("has loaded 0 % of its snapshot", "loading_loaded_bytes:0 loading_loaded_perc:0.00 loading_eta_seconds:1")
		r := open()
		_, _ = io.CopyN(io.Discard, r, 500)
		time.Sleep(2 * time.Second)
		expect("has loaded 50 % of its snapshot", "loading_loaded_bytes:500 loading_loaded_perc:25.00 loading_eta_seconds:6")
		_, _ = io.Copy(io.Discard, r)
		tracker.SetApplied(150)
		open() // The node sends its snapshot to another one.
		expect("has replayed 50 of the 100 entries of its log", "loading_loaded_perc:75.00 loading_eta_seconds:0")
		tracker.SetApplied(300)
		if p := tracker.Progress(); !p.Done() || p.Replayed != 100 {
			t.Errorf("at the end: %#v", p)
		}
	})
}
