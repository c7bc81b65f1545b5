package streams

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// XREAD changes nothing, so it blocks locally on its node (ViewBlocking). XREADGROUP advances its group, so it blocks
// in the replicated state.

const (
	errStreamGone = "UNBLOCKED the stream key no longer exists"
	errGroupGone  = "NOGROUP the consumer group this client was blocked on no longer exists"
)

// blockOption implements command.Spec.Timeout for the BLOCK option.
func blockOption(args [][]byte) (millis int64, ok bool) { return engine.ReadOption(args, "block") }

// resolveLastIDs replaces "$" and "+" in the call's arguments with the last ID, so that a retry returns the entries
// added since the call first blocked.
func (o *readOptions) resolveLastIDs(tx *engine.Tx) {
	for i, id := range o.ids {
		if string(id) != "$" && string(id) != "+" {
			continue
		}
		it := tx.Peek(o.keys[i])
		if it == nil {
			o.ids[i] = []byte("0-0")
			continue
		}
		o.ids[i] = it.Value().Obj.(*store.Stream).Last.AppendTo(nil)
	}
}

// retryGroupRead retries a blocked XREADGROUP for the key that became ready.
func retryGroupRead(tx *engine.Tx, c *command.Call, o *readOptions, r command.Reply) {
	i := slices.IndexFunc(o.keys, func(key []byte) bool { return string(key) == tx.Ready })
	it := tx.Peek(o.keys[i])
	switch {
	case it == nil || it.Kind() != store.KindStream:
		r.Error(errStreamGone)
		return
	case it.Value().Obj.(*store.Stream).Group(o.group) == nil:
		r.Error(errGroupGone)
		return
	}
	read := groupRead{key: o.keys[i], undelivered: true}
	if !reserveGroupReads(tx, o, []groupRead{read}, r) {
		return
	}
	serveGroup(tx, o, &read)
	if !read.served {
		tx.Wait(c, o.keys, r, r.NullArray)
		return
	}
	r.Entries(1)
	r.Entry()
	r.Bulk(read.key)
	replyGroupRead(tx, &read, r)
}

func hasOtherType(tx *engine.Tx, key []byte) bool {
	it := tx.Peek(key)
	return it != nil && it.Kind() != store.KindStream
}
