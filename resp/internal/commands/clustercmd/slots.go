package clustercmd

import (
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/observe/slotstats"
	"github.com/redoubtdb/redoubt/resp/internal/request/reads"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Only shards index their keys by slot. Elsewhere the commands in this file scan the whole database.

// slotScanKeys is how many keys are scanned per acquisition of the state machine's lock.
const slotScanKeys = 1000

// keysInSlot returns up to limit keys of a slot in the selected database. With a limit of 0 it counts them instead.
func (e Env) keysInSlot(slot, limit int) (keys []string, count int, err error) {
	if b := e.Backend; b.Sharded() {
		if _, err := e.Reads.Confirm(e.Session); err != nil || !b.Slots().Owns(slot) {
			return nil, 0, err
		}
		if keys, count, indexed := b.KeysInSlot(e.Session.DB, slot, limit); indexed {
			return keys, count, nil
		}
	}
	err = e.scanKeys(func(key []byte) bool {
		if slots.Of(key) != slot {
			return true
		}
		if count++; count <= limit {
			keys = append(keys, string(key))
		}
		return count != limit
	})
	return keys, count, err
}

// scanKeys calls each with the keys of the selected database until it returns false.
func (e Env) scanKeys(each func(key []byte) bool) error {
	leaderClock, err := e.Reads.Confirm(e.Session)
	if err != nil {
		return err
	}
	scan, cursor := e.Table.Get("scan"), []byte("0")
	for e.Session.Ctx.Err() == nil {
		var page *wire.Capture
		args := [][]byte{[]byte("scan"), cursor, []byte("count"), []byte(strconv.Itoa(slotScanKeys))}
		call := command.Call{Spec: scan, DB: e.Session.DB, Args: args}
		err := e.Client.ViewWithRetry(leaderClock, func(o command.ReadOptions) bool {
			page = wire.NewCapture()
			return e.Backend.View([]command.Call{call}, o, page)
		})
		if err != nil {
			return err
		}
		for _, key := range page.Strings[1:] {
			if !each(key) {
				return nil
			}
		}
		if cursor = page.Strings[0]; string(cursor) == "0" {
			return nil
		}
	}
	return e.Session.Ctx.Err()
}

// parseSlot parses a slot number. If it returns false, it has replied with an error.
func parseSlot(w *wire.Writer, arg []byte, errText string) (slot int, ok bool) {
	n, ok := commands.ParseInt(w, arg)
	if ok && (n < 0 || n >= slots.Count) {
		w.Error(errText)
		return 0, false
	}
	return int(n), ok
}

func (e Env) countKeysInSlot(w *wire.Writer, args [][]byte) {
	slot, ok := parseSlot(w, args[2], "ERR Invalid slot")
	if !ok {
		return
	}
	_, n, err := e.keysInSlot(slot, 0)
	if err != nil {
		w.Error(reads.ErrorText(err))
		return
	}
	w.Int(int64(n))
}

func (e Env) getKeysInSlot(w *wire.Writer, args [][]byte) {
	const errText = "ERR Invalid slot or number of keys"
	slot, ok := parseSlot(w, args[2], errText)
	if !ok {
		return
	}
	limit, ok := command.ParseInt(args[3])
	if !ok || limit < 0 || limit > math.MaxInt32 {
		w.Error(errText)
		return
	}
	if limit == 0 {
		w.Array(0)
		return
	}
	keys, _, err := e.keysInSlot(slot, int(limit))
	if err != nil {
		w.Error(reads.ErrorText(err))
		return
	}
	w.BulkStrings(keys)
}

func (e Env) slotStats(w *wire.Writer, args [][]byte) {
	q, errText := e.SlotStats.Query(args[2:], commands.ErrUnknownArgs("CLUSTER", args[1]))
	if errText != "" {
		w.Error(errText)
		return
	}
	if err := e.countKeys(&q); err != nil {
		w.Error(reads.ErrorText(err))
		return
	}
	q.Write(w, e.Roles.OwnedSlots())
}

// countKeys counts the keys of all slots, on a shard in all databases.
func (e Env) countKeys(q *slotstats.Query) error {
	if !e.Backend.Sharded() {
		return e.scanKeys(func(key []byte) bool { q.AddKeys(slots.Of(key), 1); return true })
	}
	if _, err := e.Reads.Confirm(e.Session); err != nil {
		return err
	}
	for _, u := range e.Backend.SlotUsage(e.Roles.OwnedSlots()) {
		q.AddKeys(u.Slot, u.Keys)
	}
	return nil
}
