package feed

import (
	"bytes"
	"maps"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// maxmemory is not in the log, so the leader decides whether a feed fits before it proposes the call. It must then
// count the calls that it has let pass and that are not applied yet. These are described by promises: a map from the
// name of a feed to the highest MAXBYTES that such a call asks for, which is 0 for FEED DROP.

// Growth returns by how many bytes a call would raise the memory that is set aside for feeds.
func (d *Directory) Growth(args [][]byte) int64 {
	name, size := d.request(args, nil)
	return max(size-d.maxBytes(name), 0)
}

func (d *Directory) maxBytes(name string) int64 {
	f, _ := d.named(name)
	return f.MaxBytes
}

// request returns the feed that a call may create, alter or drop, or "", and the MAXBYTES that it asks for, or 0.
func (d *Directory) request(args [][]byte, promised map[string]int64) (name string, size int64) {
	if len(args) < 3 || !command.IsWord(args[0], "feed") {
		return "", 0
	}
	next, err := newDefinition(args[2])
	if err != nil { // The executor names the fault.
		return "", 0
	}
	_, exists := d.named(next.Name)
	_, mayChange := promised[next.Name]
	options := args[3:]
	switch {
	case command.IsWord(args[1], "drop"):
		return next.Name, 0
	case command.IsWord(args[1], "create") && (!exists || mayChange):
	case command.IsWord(args[1], "alter") && (exists || mayChange):
		next.MaxBytes = 0
	case command.IsWord(args[1], "_apply") && len(options) > 0:
		options = options[1:]
	default:
		return "", 0
	}
	if next, err = next.with(options, anyDatabases, anyLevel); err != nil {
		return "", 0
	}
	return next.Name, next.MaxBytes
}

// Admit returns the body of a proposal in which the calls that do not fit into room are replaced by one that
// replies OOM, and the promises for those that do. The other calls stay, because a follower forwards those of many
// clients together.
func (d *Directory) Admit(body []byte, room int64, earlier map[string]int64) (_ []byte, promises map[string]int64) {
	promised := map[string]int64{}
	maps.Copy(promised, earlier)
	for name, size := range earlier { // The order does not matter to a sum.
		room -= max(size-d.maxBytes(name), 0)
	}
	promises = map[string]int64{}
	var units command.UnitReader
	var out []byte
	refused := false
	units.Reset(body)
	for u := units.Next(); u != nil; u = units.Next() {
		for i := range u.Calls {
			name, size := d.request(u.Calls[i].Args, promised)
			switch growth := max(size-max(d.maxBytes(name), promised[name]), 0); {
			case growth > max(room, 0):
				u.Calls[i].Args = [][]byte{[]byte("FEED"), []byte("_OOM")}
				refused = true
			case name != "":
				room -= growth
				promised[name] = max(promised[name], size)
				promises[name] = max(promises[name], size)
			}
		}
		out = u.Step.Append(out)
		if u.Txn {
			out = command.AppendTxn(out, u.Watches, u.Calls)
		} else {
			out = command.AppendCall(out, u.Calls[0].DB, u.Calls[0].Args)
		}
	}
	if !refused || units.Err() != nil {
		return body, promises
	}
	return out, promises
}

// MayChange spares other writes the decoding. It looks in the body of a proposal for the name FEED after its length.
func (*Directory) MayChange(body []byte) bool {
	const name = "feed"
	for {
		at := bytes.IndexByte(body, byte(len(name)))
		if at < 0 {
			return false
		}
		body = body[at+1:]
		if len(body) > len(name) && command.IsWord(body[:len(name)], name) {
			return true
		}
	}
}
