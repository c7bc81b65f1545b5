package unconfirmed

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// The first record of an export is an auxiliary field in JSON. Every release ignores the members that it does not know,
// but refuses a field of a new name. So the warning of an unconfirmed export is a member of that record.

// Position is the last entry that an export reflects. Time is its log time in Unix milliseconds.
type Position struct {
	Index uint64 `json:"index"`
	Time  int64  `json:"time_ms"`
	// Warning is set for an export that is not known to have been current.
	Warning string `json:"unconfirmed"`
}

var errNoLogPosition = errors.New("the node's data does not include its log index")

// readFirstField reads the file's first record, and returns the offset of its end too.
func readFirstField(in io.Reader) (rec rdb.Record, end int64, _ error) {
	r, err := rdb.NewReader(in)
	if err != nil {
		return rec, 0, err
	}
	if rec, err = r.Next(); err != nil || rec.Op != rdb.Aux {
		return rec, 0, cmp.Or(err, errNoLogPosition)
	}
	return rec, r.Offset(), nil
}

// ReadPosition reads the first record of an export.
func ReadPosition(in io.Reader) (at Position, _ error) {
	rec, _, err := readFirstField(in)
	if err == nil && json.Unmarshal(rec.Value, &at) != nil {
		err = errNoLogPosition
	}
	return at, err
}

// CopyWithWarning copies an export, and adds the warning to its first record.
func CopyWithWarning(dst io.Writer, src io.Reader, warning string) error {
	var head bytes.Buffer
	rec, end, err := readFirstField(io.TeeReader(src, &head))
	if err != nil {
		return err
	}
	var members map[string]json.RawMessage
	if err := json.Unmarshal(rec.Value, &members); err != nil {
		return err
	}
	members["unconfirmed"], _ = json.Marshal(warning) // Any string can be encoded.
	value, err := json.Marshal(members)
	if err != nil {
		return err
	}
	var marked bytes.Buffer
	w := rdb.NewWriter(&marked)
	w.Aux(string(rec.Name), string(value))
	w.Flush()
	head.Next(int(end))
	return rdb.CopyWithChecksum(dst, io.MultiReader(&marked, &head, src))
}

// InFile returns why the backup or export that begins with head is not known to have been current. Any other
// file has none.
func InFile(head []byte) []string {
	if meta, err := backup.ReadMeta(bytes.NewReader(head)); err == nil {
		return Warnings(&meta)
	}
	if at, err := ReadPosition(bytes.NewReader(head)); err == nil && at.Warning != "" {
		return []string{at.Warning}
	}
	return nil
}
