package cluster_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A node that crashed between writing the first term and the first entry can bootstrap again.
func TestBootstrapAfterCrash(t *testing.T) {
	for _, bootstrap := range []bool{false, true} {
		t.Run(fmt.Sprint("bootstrap ", bootstrap), func(t *testing.T) { bootstrapAfterCrash(t, bootstrap) })
	}
}

func bootstrapAfterCrash(t *testing.T, bootstrap bool) {
	simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
		first := s.NewMember("n1")
		first.Bootstrap = bootstrap
		testenv.Must(s.T, first.Disk().Stable().SetUint64([]byte("CurrentTerm"), 1))
		first.Start()
		if !bootstrap {
			testenv.Must(s.T, first.Node().Bootstrap())
		}
		s.WaitLeader()
		s.MustWrite("SET", "k", "v")
	})
}

func TestBootstrapOnlyOnce(t *testing.T) {
	simtest.Run(t, simtest.Options{}, func(s *simtest.Sim) {
		first := s.NewMember("n1")
		first.Start()
		testenv.Must(s.T, first.Node().Bootstrap())
		s.WaitLeader()
		s.Join("n2")
		s.WaitVoters(2)
		if err := s.Member("n2").Node().Bootstrap(); !errors.Is(err, cluster.ErrRefusedOp) {
			s.T.Errorf("a second cluster: %v", err)
		}
		s.MustWrite("SET", "k", "v")
	})
}
