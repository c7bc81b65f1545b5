package units

import (
	"bytes"
	"fmt"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/internal/entries/entry"
)

// Count counts the units of a body, and checks that this build can execute them.
func Count(body []byte, lookup Lookup) (units int, err error) {
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		units++
		for _, c := range u.Calls {
			if u.Txn && len(c.Args) == 0 {
				continue
			}
			if c = bare(c, lookup); !engine.Executable(&c) {
				return 0, fmt.Errorf("%w: %+.64q", entry.ErrVersion, c.Args)
			}
		}
	}
	return units, r.Err()
}

// reservedChannels begins the names of the channels that servers listen to themselves, such as Sentinel's.
var reservedChannels = []byte("__")

// OnlyPublish reports whether all units of a body are plain PUBLISH commands to channels of applications. A numbered
// one is not plain, because only the log can tell whether it has run.
func OnlyPublish(body []byte) bool {
	if !mayBeginWithPublish(body) {
		return false
	}
	var r command.UnitReader
	r.Reset(body)
	for u := r.Next(); u != nil; u = r.Next() {
		if u.Txn || u.Step.Numbered() {
			return false
		}
		args := u.Calls[0].Args
		if len(args) != 3 || !engine.IsOption(args[0], "publish") || bytes.HasPrefix(args[1], reservedChannels) {
			return false
		}
	}
	return r.Err() == nil
}

// mayBeginWithPublish spares other writes the decoding. It looks at the first call's number of arguments and the
// length of its name, which follow the kind of the unit and a database below 128.
func mayBeginWithPublish(body []byte) bool {
	return len(body) > 4 && body[2] == 3 && int(body[3]) == len("publish")
}
