package live

import (
	"crypto/sha256"
	"fmt"
	"io"

	"github.com/redoubtdb/redoubt/fsm/internal/search/schema"
	"github.com/redoubtdb/redoubt/internal/base/contract/indexwork"
)

// graphName names the saved graph of a field. It changes with everything that would make the links useless.
func graphName(index string, f *schema.Field) string {
	p := &f.Vector
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %d %d %d %d", index, f.Name, p.Metric, p.Dim, p.M, p.EFConstruction))
	return fmt.Sprintf("%x", sum[:16])
}

// opener returns the function by which a job finds the saved graphs of an index.
func (s *Set) opener(index string) func(*schema.Field) io.ReadCloser {
	host := s.Host
	return func(f *schema.Field) io.ReadCloser {
		if host == nil {
			return nil
		}
		return host.OpenGraph(graphName(index, f))
	}
}

// Graphs returns the graphs of all indexes. It needs the lock for reading.
func (s *Set) Graphs() (all []indexwork.Graph) {
	for _, e := range s.entries {
		if e.updater == nil {
			continue
		}
		for f, g := range e.updater.index.Graphs {
			nodes, changes := g.Size()
			settled := e.Index != nil && !e.Index.HasJob()
			all = append(all, indexwork.Graph{
				Name: graphName(e.Def.Name, f), Nodes: nodes, Changes: changes, Settled: settled, Save: g.Save,
			})
		}
	}
	return all
}
