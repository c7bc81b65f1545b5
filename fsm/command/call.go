package command

import (
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// Call is one command to execute. Args[0] is the name as the client wrote it. Args belong to the caller: an executor
// copies what it keeps.
type Call struct {
	Spec *Spec
	Args [][]byte
	DB   int
	// Routed, if set, is a state in which the shard owns the slot of this read. While that state is current, the
	// machine need not hash the keys again.
	Routed *slots.State
}

// Watch records the state of a watched key, which EXEC compares when it is applied. Versions come from one global
// modification counter, so no two states of a key share a version.
type Watch struct {
	DB  int
	Key []byte
	// Version is the key's version when it was watched, or 0 if it was absent.
	Version uint64
	// CreatedSeq is, for an absent key, a number that grows with each key created in its hash bucket. It detects a
	// key that was created and deleted between WATCH and EXEC, as Redis does. For a hash it counts the expired fields
	// that have not been removed yet.
	CreatedSeq uint64
}
