package inspect

import (
	"errors"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/storage"
)

// StableState is the printed form of a data directory's metadata.
type StableState struct {
	Identity storage.Identity `json:"identity"`
	Vote     storage.Vote     `json:"vote"`
	// Durable is the last log index known to be on disk. Weak is set if the log was not synced after every write.
	Durable uint64 `json:"durable_index"`
	Weak    bool   `json:"weak"`
	// Committed is the last index that the node knew to be committed, or 0 if unknown.
	Committed uint64            `json:"committed_index"`
	Book      cluster.BookState `json:"book"`
}

// Stable reads the metadata.
func Stable(v *storage.View) (s StableState, err error) {
	var errs [4]error
	s.Identity, errs[0] = v.Identity()
	s.Vote, errs[1] = v.Vote()
	s.Durable, s.Weak, errs[2] = v.DurableIndex()
	s.Committed = v.Committed()
	errs[3] = v.Book(&s.Book)
	return s, errors.Join(errs[:]...)
}
