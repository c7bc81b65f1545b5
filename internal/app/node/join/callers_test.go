package join

import (
	"fmt"
	"io"
	"testing"

	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// oneValue is a stableStore.
type oneValue struct {
	value   []byte
	readErr error
	writes  int
}

func (o *oneValue) Get([]byte) ([]byte, error) { return o.value, o.readErr }

func (o *oneValue) Set(_, value []byte) error {
	o.value = value
	o.writes++
	return nil
}

func TestUnreadableCallersAreNotTakenForNone(t *testing.T) {
	if _, err := loadCallers(&oneValue{value: []byte("[]"), readErr: io.EOF}); err == nil {
		t.Error("the node may begin a cluster")
	}
}

// A cluster calls several times a second.
func TestOnlyNewsAreWritten(t *testing.T) {
	store := new(oneValue)
	cs, err := loadCallers(store)
	testenv.Must(t, err)
	for range 2 {
		for i := range callersMax + 1 {
			testenv.Must(t, cs.note(caller{Cluster: fmt.Sprint("c", i), Vacancy: &shard.Vacancy{Shard: "lost"}}))
		}
	}
	testenv.Must(t, cs.abandon("unknown"))
	if store.writes != callersMax {
		t.Errorf("%d writes", store.writes)
	}
}

func TestAbandoningIsLogged(t *testing.T) {
	play(t, "", nil, func(s *scene) {
		s.NoteCall(peerOf("old"))
		testenv.Must(s.t, s.StopWaiting("old"))
		s.wantLogged("has abandoned a cluster", 1)
	})
}
