package shard_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

// A write at another shard takes effect once even if it arrives twice, and is refused if that shard lacks its slot.
func TestSimWriteAtOwner(t *testing.T) {
	simtest.RunShards(t, 1, simtest.Options{}, func(c *simtest.Shards) {
		source, target := c.NewShard(1), c.NewShard(1)
		c.Admin(addFirstNode(target))
		c.Migrate(source, target, quarter(moving))
		c.WaitSettled()
		key := quarterTags[moving]
		write := func(line string) command.Outcome {
			return source.WaitLeader().Manager().WriteAtOwner(c.T.Context(), slots.Of([]byte(key)), 0, bytes.Fields([]byte(line)))
		}
		if got := write("INCR " + quarterTags[staying]); got != command.Refused {
			c.T.Errorf("a write to a slot that the target does not own: %v", got)
		}
		if got := write("INCR " + key); got != command.Applied {
			c.T.Errorf("a write to a slot of the target: %v", got)
		}
		if got := write("LPUSH " + key + " element"); got == command.Applied {
			c.T.Error("a write that fails counts as applied")
		}
		c.Net.SetDuplicates(1)
		write("INCR " + key)
		time.Sleep(4 * time.Second) // The duplicate arrives.
		if got := target.MustWrite("INCR", key).Replies[0]; got != ":3" {
			c.T.Errorf("the third increment returns %v", got)
		}
	})
}
