package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/base/psync"
	"github.com/redoubtdb/redoubt/internal/base/terminal"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// This process sends keys as ordinary writes, so maxmemory protects the nodes. But an import that runs into it ends
// halfway, and these checks refuse it before its first key instead.

// room returns how much data the shards take together before they refuse writes. It is 0 if there is no such limit,
// because a shard has neither maxmemory nor a budget, or evicts keys, or if it is not known.
func (im *importer) room(ctx context.Context) (total int64) {
	shards, _ := clusterclient.FetchSlotMap(ctx, im.Admin) // Sending has the same failures, and retries or reports them.
	for _, s := range shards {
		if s.Owned.Empty() && shards.Sharded() {
			continue
		}
		leader, err := s.Admin.LeaderAddr(ctx)
		if err != nil {
			return 0
		}
		info, _ := s.Admin.Info(ctx, leader, "memory")
		setting, _ := strconv.ParseInt(info["maxmemory"], 10, 64)
		budget, _ := strconv.ParseInt(info["maxmemory_budget"], 10, 64)
		limit := min(cmp.Or(setting, budget), cmp.Or(budget, setting))
		if limit == 0 || setting > 0 && info["maxmemory_policy"] != "noeviction" {
			return 0
		}
		total += limit
	}
	return total
}

func checkRoom(memory, room int64) error {
	if room == 0 || memory <= room {
		return nil
	}
	return fmt.Errorf("not enough memory: the keys would take %s, but the cluster refuses writes above %s (see INFO memory)",
		terminal.FormatBytes(memory), terminal.FormatBytes(room))
}

// checkFileFits reads an RDB file to its end if there is a limit. It leaves damage for the import to report.
func checkFileFits(src io.Reader, room int64) error {
	if room == 0 {
		return nil
	}
	memory, err := fsm.MeasureRDB(src, time.Now().UnixMilli(), room)
	if errors.Is(err, rdb.ErrValueTooLarge) {
		return fmt.Errorf("not enough memory: one value takes more than the %s above which the cluster refuses writes (see INFO memory)",
			terminal.FormatBytes(room))
	}
	return checkRoom(memory, room)
}

// checkSourceFits goes by what the keys take in the source. They may take less here, so it allows a quarter more.
func (im *importer) checkSourceFits(ctx context.Context, source *sourceMasters) error {
	room, memory := im.room(ctx), int64(0)
	if room == 0 {
		return nil
	}
	for _, m := range source.masters {
		c, err := source.conn(ctx, m.addr)
		if err != nil {
			return err
		}
		v, _ := c.ask("INFO", "memory") // A source that does not tell counts as empty.
		memory += psync.DataBytes(v.Str)
	}
	if memory <= room+room/4 {
		return nil
	}
	return checkRoom(memory, room)
}
