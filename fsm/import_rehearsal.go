package fsm

import (
	"errors"
	"fmt"
)

// RehearseImport applies the units of an import to an empty machine, and returns the error of the first command that
// fails. So an import learns whether a cluster would refuse a search index or a library, without sending it.
func RehearseImport(units []byte) error {
	genesis := fmt.Appendf(nil, `{"cluster_id":"import","hash_key_0":1,"hash_key_1":2,"databases":1,"level":%d}`, LevelNewest)
	step, err := AppendImport(AppendEntryHeader(nil, EntryHeader{Kind: EntryImport, Time: 1}), &ImportStep{Begin: &ImportSource{}})
	if err != nil {
		return err
	}
	m := New()
	for i, entry := range [][]byte{
		append(AppendEntryHeader(nil, EntryHeader{Kind: EntryInit, Time: 1}), genesis...), append(step, units...),
	} {
		if err := m.Apply(uint64(i+1), entry, nil); err != nil {
			return err
		}
	}
	if result := m.Import(); result.Failed > 0 {
		return errors.New(result.Failure)
	}
	return nil
}
