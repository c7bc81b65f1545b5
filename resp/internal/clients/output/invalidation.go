package output

import "github.com/redoubtdb/redoubt/resp/wire"

// Invalidation is a message of CLIENT TRACKING. All its receivers share it.
type Invalidation struct {
	Keys       []string // nil means all keys
	Bytes      int64    // memory of Keys
	Redirected bool     // sent to the target of REDIRECT
	Broken     int64    // if not 0, the id of a REDIRECT target that has closed
}

// invalidationChannel is the channel on which RESP2 subscribers receive invalidations.
const invalidationChannel = "__redis__:invalidate"

// writeTo writes the message, unless the connection has changed its protocol or subscriptions and cannot take it now.
func (inv *Invalidation) writeTo(w *wire.Writer, subscribed bool) {
	switch {
	case w.Protocol() != wire.RESP3:
		if !inv.Redirected || !subscribed {
			return
		}
		w.Push(3)
		w.BulkString("message")
		w.BulkString(invalidationChannel)
	case inv.Broken != 0:
		w.Push(2)
		w.BulkString("tracking-redir-broken")
		w.Int(inv.Broken)
		return
	default:
		w.Push(2)
		w.BulkString("invalidate")
	}
	if inv.Keys == nil {
		w.Null()
		return
	}
	w.BulkStrings(inv.Keys)
}

// NewInvalidation returns the invalidation of some keys.
func NewInvalidation(keys []string) *Invalidation {
	inv := &Invalidation{Keys: keys}
	for _, key := range keys {
		inv.Bytes += int64(len(key)) + pushOverheadBytes/4
	}
	return inv
}
