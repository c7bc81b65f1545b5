package generic

import (
	"bytes"
	"fmt"
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/fsm/store"
)

// CLUSTERSCAN of Valkey 9.1 scans all shards with one cursor, which reads "ORDER-{TAG}-POSITION". The tag names a slot,
// so clients and redirections route the cursor like a key. All keys of lower slots have been returned.
//
// A shard goes through its slots one by one, and the position is a hash within the cursor's slot. A cluster without
// other shards has no index of slots, so it goes through all remaining slots at once, by hash. ORDER identifies the
// hash function and which of the two it is. If that changes, as when the slot has moved, the position starts at 0.
// A key may then be returned twice, but none is missed.

var clusterScanCommand = engine.Command{Spec: command.Spec{
	Syntax: "clusterscan cursor:string [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot:integer]",
	// Scripts cannot call it, because the size of a page depends on how far this node has indexed its slots.
	Arity: -2, Flags: command.ReadOnly | command.NoScript, Group: "generic", Since: "9.1.0", Keys: engine.OneKey(command.NotKey),
	Tips:    []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
	Summary: "Iterates over the keys of all shards, some at a time.", Complexity: "O(1) a call, O(N) for all N keys",
}, Run: clusterScan}

// clusterPageMax limits COUNT. A longer read would move to a copy of the state, which has no index of slots.
const clusterPageMax = 2000

// clusterScanOptions are those of SCAN, and the range of slots that SLOT and MATCH leave.
type clusterScanOptions struct {
	engine.ScanOptions
	slot        int // of SLOT, or command.NoSlot
	first, last int
}

func parseClusterScan(args [][]byte, r command.Reply) (o clusterScanOptions, ok bool) {
	o.slot, o.last = command.NoSlot, slots.Count-1
	var ofScan [][]byte
	var pattern []byte
	for ; len(args) >= 2; args = args[2:] {
		if engine.IsOption(args[0], "match") {
			pattern = args[1]
		}
		if !engine.IsOption(args[0], "slot") {
			ofScan = append(ofScan, args[:2]...)
			continue
		}
		n, ok := command.ParseInt(args[1])
		switch {
		case o.slot != command.NoSlot:
			r.Error("ERR SLOT option can only be specified once")
			return o, false
		case !ok || n < 0 || n >= slots.Count:
			r.Error("ERR Invalid or out of range slot")
			return o, false
		}
		o.slot, o.first, o.last = int(n), int(n), int(n)
	}
	if slot, ok := slotOfPattern(pattern); ok {
		o.first, o.last = max(o.first, slot), min(o.last, slot)
	}
	o.ScanOptions, ok = engine.ParseScanOptions(append(ofScan, args...), true, "", r)
	return o, ok
}

// slotOfPattern returns the slot of all keys that match a pattern, if its literal beginning decides that.
func slotOfPattern(pattern []byte) (slot int, ok bool) {
	end := bytes.IndexAny(pattern, `*?[\`)
	if end < 0 {
		return slots.Of(pattern), len(pattern) > 0
	}
	_, tagged, _ := bytes.Cut(pattern[:end], []byte("{"))
	return slots.Of(pattern[:end]), bytes.IndexByte(tagged, '}') > 0
}

// clusterCursor is where a scan goes on.
type clusterCursor struct {
	order    string
	slot     int
	position uint64 // a hash without its lowest bit
}

func parseClusterCursor(text []byte) (c clusterCursor, ok bool) {
	parts := bytes.SplitN(text, []byte("-"), 4)
	if len(parts) != 3 {
		return c, false
	}
	position, err := strconv.ParseUint(string(parts[2]), 10, 64)
	// The call was routed by the whole text, so that decides the slot.
	return clusterCursor{string(parts[0]), slots.Of(text), min(position, math.MaxInt64)}, err == nil
}

func (c clusterCursor) reply(o *clusterScanOptions, found []string, r command.Reply) {
	r.Array(2)
	if c.slot > o.last {
		r.BulkString("0")
	} else {
		r.BulkString(fmt.Sprintf("%s-{%s}-%d", c.order, slots.Tag(c.slot), c.position))
	}
	engine.ReplyNames(found, r)
}

func startOf(slot int) clusterCursor { return clusterCursor{order: "0", slot: slot} }

func clusterScan(tx *engine.Tx, c *command.Call, r command.Reply) {
	o, ok := parseClusterScan(c.Args[2:], r)
	if !ok {
		return
	}
	at, ok := parseClusterCursor(c.Args[1])
	switch {
	case string(c.Args[1]) == "0":
		startOf(o.first).reply(&o, nil, r)
	case !ok:
		r.Error("ERR Invalid cursor")
	case o.slot != command.NoSlot && at.slot != o.slot:
		r.Error("ERR Cursor slot mismatch with SLOT argument")
	case at.slot < o.first || at.slot > o.last:
		startOf(max(at.slot, o.first)).reply(&o, nil, r)
	default:
		next, found := clusterPage(tx, &o, at)
		next.reply(&o, found, r)
	}
}

// clusterPage returns the keys of one page and the cursor of the next.
func clusterPage(tx *engine.Tx, o *clusterScanOptions, at clusterCursor) (next clusterCursor, found []string) {
	order := fmt.Sprintf("%08x", uint32(tx.HashOf([]byte("clusterscan"))))
	if tx.State.Slots == nil {
		order += "h"
	}
	if at.order != order {
		at.order, at.position = order, 0
	}
	last := lastOfPage(tx, at.slot, o.last)
	next = startOf(last + 1)
	seen, before := int64(0), at
	visit := func(slot int, hash uint64, it *store.Item) bool {
		here := clusterCursor{order, slot, hash >> 1}
		if seen >= min(o.Count, clusterPageMax) && here != before {
			next = here
			return false
		}
		seen, before = seen+1, here
		own := slots.Of(store.UnsafeBytes(it.Key()))
		if at.slot <= own && own <= last && (o.Kind == "" || isKind(it, o.Kind)) && o.Matches(it.Key()) && listed(tx, it) {
			found = append(found, it.Key())
		}
		return true
	}
	if tx.Keyspace.IndexesSlots() {
		tx.Keyspace.AscendSlots(at.slot, last, at.position<<1, visit)
	} else {
		tx.Keyspace.Ascend(at.position<<1, func(hash uint64, it *store.Item) bool { return visit(at.slot, hash, it) })
	}
	return next, found
}

// lastOfPage returns the last slot up to limit that a page which begins at first may cover.
func lastOfPage(tx *engine.Tx, first, limit int) int {
	switch {
	case tx.State.Slots == nil:
		return limit
	case !tx.Keyspace.IndexesSlots(): // A shard's position is always one within a single slot.
		return first
	}
	last := first
	for last < limit && tx.State.Slots.Owns(last+1) {
		last++
	}
	return last
}
