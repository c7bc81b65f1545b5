package membership

import (
	"errors"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/transport"
)

func TestJoinMovesNoMemberThatStillRuns(t *testing.T) {
	for name, c := range map[string]struct {
		id, to    string
		answersAt []string
		want      error
	}{
		"a clone":               {"n3", "new", []string{"n3"}, api.ErrRefusedOp},
		"a clone of the leader": {"n1", "new", nil, api.ErrRefusedOp},
		"the leader itself":     {"n1", "n1", nil, nil},
		"it has moved":          {"n3", "new", []string{"new"}, nil},
		"it is on its way":      {"n3", "new", nil, nil},
		"it has two addresses":  {"n3", "new", []string{"n3", "new"}, nil},
	} {
		l := newLeader(t, "n1", "n2", "n3")
		l.cfg.Book.Set(c.id, c.id)
		l.answer = func(to transport.Target, _ []byte) ([]byte, error) {
			if slices.Contains(c.answersAt, to.Addr) {
				return nil, nil
			}
			return nil, parttest.ErrDown
		}
		rec := record(c.id)
		rec.RaftAddr = c.to
		err := l.Admin(t.Context(), Request{Op: OpJoin, Member: rec})
		if at := l.members[c.id].RaftAddr; !errors.Is(err, c.want) || (at == c.to) != (c.want == nil) {
			t.Errorf("%s: it is at %s after %v", name, at, err)
		}
	}
}

func TestSameAddressKeepsItsStamp(t *testing.T) {
	r := newLeader(t, "n1").newReconciler()
	first := r.stamp
	r.syncOwnAddr()
	if r.stamp != first {
		t.Errorf("the stamp has gone from %d to %d", first, r.stamp)
	}
}
