package engine

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/store"
)

func TestStoreUsesTheHashOfTheLookup(t *testing.T) {
	state := &State{Data: NewData(1), Clients: NoClients{}}
	tx := &Tx{State: state, Keyspace: state.DBs[0], Eviction: new(Eviction), Write: true}
	key, stream := []byte("key"), store.NewStream(state.Gen)
	tx.Store(key, nil, stream)
	tx.Store(key, tx.Lookup(key), stream)
	if &tx.hashed[0] != &key[0] {
		t.Error("the key was hashed again")
	}
}
