package cluster_test

import (
	"bytes"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// visibleDigest leaves out what no export has, such as the settings.
func visibleDigest(t testing.TB, m *fsm.Machine) (index uint64, sum string) {
	s, err := m.Snapshot().Visible()
	testenv.Must(t, err)
	return s.Index(), s.Digest(func(w io.Writer) io.Writer { return w })
}

// Each node exports its state as of the reported index while writes continue.
func TestExport(t *testing.T) {
	runCluster(t, 3, simtest.Options{Tune: smallLogs}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 300)
		s.WaitConverged()
		for _, m := range s.Members() {
			index, digest := visibleDigest(t, m.Node().Machine())
			e, err := m.Node().Export()
			if err != nil {
				t.Fatalf("%s: %v", m.ID, err)
			}
			fill(s, "later"+m.ID, 20) // none of it may be in the file
			size, err := e.WriteTo(io.Discard)
			testenv.Must(t, err)
			var file bytes.Buffer
			if n, err := e.WriteTo(&file); err != nil || n != size || int64(file.Len()) != size {
				t.Errorf("%s: the second file has %d bytes (%v), the first %d", m.ID, n, err, size)
			}
			back := fsm.New()
			if err := back.Restore(&file); err != nil {
				t.Fatalf("%s: %v", m.ID, err)
			}
			at, sum := visibleDigest(t, back)
			if e.Index() < index || at != e.Index() || e.Term() == 0 || e.Keys() == 0 {
				t.Errorf("%s: index %d, in the file %d, term %d, %d keys; expected at least index %d", m.ID, e.Index(), at, e.Term(), e.Keys(), index)
			}
			if e.Index() == index && sum != digest {
				t.Errorf("%s: the file has another state than the node had", m.ID)
			}
			s.WaitConverged()
		}
	})
}

// A restarted node fails with ErrNoData at worst, until it has applied its log.
func TestExportWithoutData(t *testing.T) {
	runCluster(t, 1, simtest.Options{}, func(t testing.TB, s *simtest.Sim) {
		fill(s, "a", 1)
		l := s.WaitLeader()
		l.Restart(100 * time.Millisecond)
		if _, err := l.Node().Export(); err != nil && !errors.Is(err, cluster.ErrNoData) {
			t.Errorf("after a restart: %v", err)
		}
		s.WaitLeader()
		s.WaitFor("data", time.Minute, func() bool { _, err := l.Node().Export(); return err == nil })
	})
}
