package indexer

import (
	"context"
	"io"
	"log/slog"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/pacer"
	"github.com/redoubtdb/redoubt/internal/base/contract/indexwork"
)

// GraphSaver writes the graphs of vectors into the node's cache: after each snapshot, when the node stops, and when a
// graph has settled after many changes. The last is for a bulk load, whose snapshot is taken long before its vectors
// are linked. All exported fields are required.
type GraphSaver struct {
	Graphs        func() []indexwork.Graph
	SnapshotIndex func() uint64
	Cache         Cache
	Pacer         pacer.Host
	Group         *lifecycle.Group
	Log           *slog.Logger

	// saved has Graph.Changes as of the last save. A graph that was loaded and has not changed needs none.
	saved map[string]int
}

const (
	savePeriod = 2 * time.Second
	// settledShare is the fraction of its nodes that must have changed for a settled graph to be saved.
	settledShare = 16
	// lastSaveMax limits how long a stop waits for the disk.
	lastSaveMax = 10 * time.Second
)

// Run saves graphs until the group closes.
func (s *GraphSaver) Run() {
	s.saved = map[string]int{}
	done := make(chan struct{})
	go func() { // It is given up if the disk hangs.
		defer close(done)
		s.saveUntilClosed()
		for _, g := range s.Graphs() {
			s.save(g, g.Save)
		}
	}()
	<-s.Group.Closing()
	lifecycle.Sleep(lastSaveMax, done, nil)
}

func (s *GraphSaver) saveUntilClosed() {
	for snapshot := s.SnapshotIndex(); s.Group.Sleep(context.Background(), savePeriod); {
		before := snapshot
		snapshot = s.SnapshotIndex()
		graphs := s.Graphs()
		for _, g := range graphs {
			if snapshot != before || g.Settled && (g.Changes-s.saved[g.Name])*settledShare > g.Nodes {
				s.save(g, func(w io.Writer) error { return g.Save(pacer.NewBackgroundWriter(w, s.Pacer)) })
			}
		}
		if snapshot != before {
			s.keepOnly(graphs)
		}
	}
}

// save calls write unless the cache has the graph as it is.
func (s *GraphSaver) save(g indexwork.Graph, write func(io.Writer) error) {
	if g.Changes == 0 { // It may have been begun again, and must not replace a graph that it has yet to load.
		delete(s.saved, g.Name)
	}
	if g.Changes == s.saved[g.Name] {
		return
	}
	err := s.Cache.WriteCache(g.Name, write)
	if err != nil && s.Pacer.Stopped() { // The last save tries again.
		return
	}
	if err != nil {
		s.Log.Warn("cannot save a graph of vectors; the next start will link them again", "err", err)
	}
	s.saved[g.Name] = g.Changes
}

// keepOnly forgets the graphs of indexes that are gone.
func (s *GraphSaver) keepOnly(graphs []indexwork.Graph) {
	var names []string
	saved := map[string]int{}
	for _, g := range graphs {
		names = append(names, g.Name)
		saved[g.Name] = s.saved[g.Name]
	}
	s.saved = saved
	s.Cache.PruneCache(names)
}
