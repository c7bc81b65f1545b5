package indexer

import (
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/base/contract/indexwork"
)

// saverTest stands for the machine and the cache.
type saverTest struct {
	Cache
	hang chan struct{} // writes wait for it, unless it is nil

	mu       sync.Mutex
	graph    indexwork.Graph
	snapshot uint64
	calls    []string
}

func (s *saverTest) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *saverTest) WriteCache(name string, write func(io.Writer) error) error {
	if s.hang != nil {
		<-s.hang
	}
	var content strings.Builder
	err := write(&content)
	s.locked(func() { s.calls = append(s.calls, name+"="+content.String()) })
	return err
}

func (s *saverTest) PruneCache(keep []string) {
	s.locked(func() { s.calls = append(s.calls, fmt.Sprint("keep ", keep)) })
}

func (s *saverTest) set(changes int, settled bool, snapshot uint64) {
	save := func(w io.Writer) error { _, err := fmt.Fprint(w, changes); return err }
	s.locked(func() {
		s.graph, s.snapshot = indexwork.Graph{Name: "g", Nodes: 1600, Changes: changes, Settled: settled, Save: save}, snapshot
	})
}

func (s *saverTest) start() *lifecycle.Group {
	group := lifecycle.New()
	saver := GraphSaver{Cache: s, Pacer: parttest.Unpaced{}, Group: group, Log: slog.New(slog.DiscardHandler)}
	saver.Graphs = func() (all []indexwork.Graph) { s.locked(func() { all = append(all, s.graph) }); return all }
	saver.SnapshotIndex = func() (index uint64) { s.locked(func() { index = s.snapshot }); return index }
	group.Go(saver.Run)
	synctest.Wait()
	return group
}

func TestGraphsAreSavedWhenThatPays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(saverTest)
		group := s.start()
		for _, step := range []struct {
			what     string
			changes  int
			settled  bool
			snapshot uint64
			want     []string
		}{
			{"a loaded graph", 0, true, 1, []string{"keep [g]"}},
			{"while it is linked", 1000, false, 1, nil},
			{"a snapshot meanwhile", 1000, false, 2, []string{"g=1000", "keep [g]"}},
			{"linked", 1600, true, 2, []string{"g=1600"}},
			{"a snapshot without changes", 1600, true, 3, []string{"keep [g]"}},
			{"a few changes", 1610, true, 3, nil},
		} {
			s.set(step.changes, step.settled, step.snapshot)
			time.Sleep(savePeriod)
			synctest.Wait()
			s.locked(func() {
				if !slices.Equal(s.calls, step.want) {
					t.Errorf("%s: %q, want %q", step.what, s.calls, step.want)
				}
				s.calls = nil
			})
		}
		group.Close()
		group.Wait()
		if !slices.Equal(s.calls, []string{"g=1610"}) {
			t.Errorf("at the stop: %q", s.calls)
		}
	})
}

func TestHungDiskDoesNotPreventTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &saverTest{hang: make(chan struct{})}
		defer close(s.hang)
		s.set(1, false, 0)
		group := s.start()
		began := time.Now()
		group.Close()
		group.Wait()
		if waited := time.Since(began); waited == 0 || waited > time.Minute {
			t.Errorf("the stop has waited %v for the disk", waited)
		}
	})
}
