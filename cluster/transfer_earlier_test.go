package cluster_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/internal/peerrpc"
	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/internal/leadership"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// wordsOnly makes leaders answer as those up to 1.1.0 do, which do not know the request for a typed failure.
type wordsOnly struct{ cluster.Peers }

func (p wordsOnly) Go(
	to transport.Target, method byte, req []byte, deadline time.Time, done func([]byte, transport.Identity, error),
) {
	if method == peerrpc.MethodAdmin {
		req = bytes.Replace(req, []byte("wants_failure"), []byte("unknown_field"), 1)
	}
	p.Peers.Go(to, method, req, deadline, done)
}

func TestLeaderOfAnEarlierReleaseRefusesInWords(t *testing.T) {
	tune := func(_ string, c *cluster.Config) { c.Peers = wordsOnly{c.Peers} }
	runCluster(t, 3, simtest.Options{Tune: tune}, func(t testing.TB, s *simtest.Sim) {
		rest := restOf(s, s.WaitLeader())
		s.Admin(op(cluster.OpDrain, rest[0].ID))
		err := rest[0].Node().AcquireLeadership(within(s, 5*time.Second))
		refused := leadership.AnswerOf(err) == leadership.Never && !errors.Is(err, leadership.ErrUnknown)
		if !refused || !strings.Contains(err.Error(), "is drained") {
			t.Errorf("the drained node gets %v", err)
		}
		testenv.Must(t, rest[1].Node().AcquireLeadership(within(s, 5*time.Second)))
	})
}
