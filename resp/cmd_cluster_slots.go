package resp

import (
	"math"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/reads"
	"github.com/redoubtdb/redoubt/resp/slotstats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Only shards index their keys by slot. Elsewhere the commands in this file scan the whole database.

// slotScanKeys is how many keys are scanned per acquisition of the state machine's lock.
const slotScanKeys = 1000

// keysInSlot returns up to limit keys of a slot in the selected database. With a limit of 0 it counts them instead.
func (c *conn) keysInSlot(slot, limit int) (keys []string, count int, err error) {
	if b := c.srv.backend; b.Sharded() {
		if _, err := c.confirm(); err != nil || !b.Slots().Owns(slot) {
			return nil, 0, err
		}
		if keys, count, indexed := b.KeysInSlot(c.DB, slot, limit); indexed {
			return keys, count, nil
		}
	}
	err = c.scanKeys(func(key []byte) bool {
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
func (c *conn) scanKeys(each func(key []byte) bool) error {
	leaderClock, err := c.confirm()
	if err != nil {
		return err
	}
	scan, cursor := c.srv.table.Get("scan"), []byte("0")
	for c.Ctx.Err() == nil {
		var page *wire.Capture
		call := command.Call{Spec: scan, DB: c.DB, Args: [][]byte{[]byte("scan"), cursor, []byte("count"), []byte(strconv.Itoa(slotScanKeys))}}
		err := c.viewWithRetry(leaderClock, func(o command.ReadOptions) bool {
			page = wire.NewCapture()
			return c.srv.backend.View([]command.Call{call}, o, page)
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
	return c.Ctx.Err()
}

// parseSlot parses a slot number. If it returns false, it has replied with an error.
func (c *conn) parseSlot(arg []byte, errText string) (slot int, ok bool) {
	n, ok := c.parseInt(arg)
	if ok && (n < 0 || n >= slots.Count) {
		c.w.Error(errText)
		return 0, false
	}
	return int(n), ok
}

func clusterCountKeys(c *conn, args [][]byte) {
	slot, ok := c.parseSlot(args[2], "ERR Invalid slot")
	if !ok {
		return
	}
	_, n, err := c.keysInSlot(slot, 0)
	if err != nil {
		c.w.Error(reads.ErrorText(err))
		return
	}
	c.w.Int(int64(n))
}

func clusterGetKeys(c *conn, args [][]byte) {
	const errText = "ERR Invalid slot or number of keys"
	slot, ok := c.parseSlot(args[2], errText)
	if !ok {
		return
	}
	limit, ok := command.ParseInt(args[3])
	if !ok || limit < 0 || limit > math.MaxInt32 {
		c.w.Error(errText)
		return
	}
	if limit == 0 {
		c.w.Array(0)
		return
	}
	keys, _, err := c.keysInSlot(slot, int(limit))
	if err != nil {
		c.w.Error(reads.ErrorText(err))
		return
	}
	c.w.BulkStrings(keys)
}

func clusterSlotStats(c *conn, args [][]byte) {
	q, errText := c.srv.calls.SlotStats.Load().Query(args[2:], errUnknownArgs("CLUSTER", args[1]))
	if errText != "" {
		c.w.Error(errText)
		return
	}
	if err := c.countKeys(&q); err != nil {
		c.w.Error(reads.ErrorText(err))
		return
	}
	q.Write(c.w, c.srv.roles.OwnedSlots())
}

// countKeys counts the keys of all slots, on a shard in all databases.
func (c *conn) countKeys(q *slotstats.Query) error {
	if !c.srv.backend.Sharded() {
		return c.scanKeys(func(key []byte) bool { q.AddKeys(slots.Of(key), 1); return true })
	}
	if _, err := c.confirm(); err != nil {
		return err
	}
	for _, u := range c.srv.backend.SlotUsage(c.srv.roles.OwnedSlots()) {
		q.AddKeys(u.Slot, u.Keys)
	}
	return nil
}
