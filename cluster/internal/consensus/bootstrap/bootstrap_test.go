package bootstrap

import (
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Only the term that a bootstrap has written is hidden, and only from another bootstrap.
func TestOnlyTheFirstTermIsHidden(t *testing.T) {
	key := []byte("CurrentTerm")
	for term, want := range map[uint64]uint64{1: 0, 2: 2} {
		s := &Stable{StableStore: raft.NewInmemStore()}
		testenv.Must(t, s.SetUint64(key, term))
		var during uint64
		testenv.Must(t, s.During(func() (err error) {
			during, err = s.GetUint64(key)
			return err
		}))
		if after, _ := s.GetUint64(key); during != want || after != term {
			t.Errorf("term %d reads as %d during a bootstrap, and as %d after it", term, during, after)
		}
	}
}
