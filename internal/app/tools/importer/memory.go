package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// This file checks, before the first key is sent, whether the data will fit into the cluster's memory. The checks serve
// file imports, relays and scans, which send keys as ordinary writes. The cluster refuses ordinary writes when its
// memory is full, so too much data cannot crash a node. But the import would stop halfway, with only a part of the keys
// in the cluster. The checks try to spare the user that.

// capacity describes the memory of all shards together, in bytes. The field limit is how much data they can hold before
// they refuse writes.
//
// The field used is how much data they hold now, less the cache keys. Those are keys that the operator has allowed the
// cluster to evict, by prefix or by database, although its policy is noeviction (ADR 20). They do not count, because
// the cluster would evict them to make room for the import.
//
// A limit of 0 means that there is nothing to check against: some shard has no limit, or evicts keys and
// --lose-evicted-keys accepts that, or could not be asked.
type capacity struct {
	limit, used int64
	evicts      bool // some shard would evict keys instead of refusing writes
}

// surveyMemory returns the cluster's capacity. If that cannot be read, or the cluster may evict keys, surveyMemory
// warns and returns a limit of 0.
func (im *importer) surveyMemory(ctx context.Context) capacity {
	room, err := im.readCapacity(ctx)
	if err != nil {
		im.ui.Warnf("whether the keys fit into the cluster's memory could not be checked: %s", err.Error())
	}
	return room
}

func (im *importer) readCapacity(ctx context.Context) (total capacity, err error) {
	shards, err := clusterclient.FetchSlotMap(ctx, im.Admin)
	if err != nil {
		return capacity{}, err
	}
	for _, s := range shards {
		if s.Owned.Empty() && shards.Sharded() {
			continue
		}
		leader, err := s.Admin.LeaderAddr(ctx)
		if err != nil {
			return capacity{}, err
		}
		info, err := s.Admin.Info(ctx, leader, "memory")
		setting, _ := strconv.ParseInt(info["maxmemory"], 10, 64)
		budget, _ := strconv.ParseInt(info["maxmemory_budget"], 10, 64)
		used, _ := strconv.ParseInt(info["used_memory_dataset"], 10, 64)
		limit := min(cmp.Or(setting, budget), cmp.Or(budget, setting))
		switch policy := info["maxmemory_policy"]; {
		case err != nil || limit == 0:
			return capacity{}, err
		case setting > 0 && policy != "noeviction":
			if im.opts.LoseEvictedKeys {
				return capacity{}, fmt.Errorf("it evicts keys above %s (%s)", terminal.FormatBytes(limit), policy)
			}
			total.evicts = true
		}
		total.limit += limit
		total.used += used - cachekeys.Reclaimable(info)
	}
	return total, nil
}

// check fails if keys that take the given memory do not fit.
func (c capacity) check(memory int64) error {
	takes, limit := terminal.FormatBytes(memory), terminal.FormatBytes(c.limit)
	switch {
	case c.limit == 0 || memory <= c.limit:
		return nil
	case c.evicts:
		return fmt.Errorf("not enough memory: the keys would take %s, but the cluster evicts keys above %s (%s)", takes, limit, evictionHint)
	}
	return fmt.Errorf("not enough memory: the keys would take %s, but the cluster refuses writes above %s (see INFO memory)", takes, limit)
}

// checkFileFits fails if the keys of an RDB file would not fit into the cluster. It reads the whole file to measure
// them, unless room.limit is 0 and there is nothing to check against. Damage in the file is not its concern: the import
// itself reports that.
func (im *importer) checkFileFits(ctx context.Context, src *dumpFile, room capacity) error {
	if room.limit == 0 {
		return nil
	}
	memory, err := fsm.MeasureRDB(src, time.Now().UnixMilli(), room.limit)
	if errors.Is(err, rdb.ErrValueTooLarge) {
		return fmt.Errorf("not enough memory: one value takes more than the %s above which the cluster refuses writes (see INFO memory)",
			terminal.FormatBytes(room.limit))
	}
	return im.checkFits(ctx, memory, room, func(take redisimport.Sink) error {
		if err := src.rewind(); err != nil {
			return err
		}
		_, err := im.read(src, ignoreKey, take)
		return err
	})
}

func ignoreKey(int, []byte, string) {}

// checkFits fails if the keys to import do not fit beside the keys that the cluster has. The parameter memory is the
// number of bytes that the keys to import would take.
//
// A key that exists on both sides must count only once. For example, an import of 8 GB into a cluster with room for 10
// GB is interrupted after 5 GB. When the import is run again, the plain sum is 13 GB, although only 3 GB will be added.
// So if the plain sum is too large, checkFits asks the cluster which of the keys it has, and counts only the others. To
// learn the keys it uses the function read, which must pass every call of the import to the given Sink.
func (im *importer) checkFits(ctx context.Context, memory int64, room capacity, read func(redisimport.Sink) error) error {
	if room.limit == 0 || memory > room.limit || room.used+memory <= room.limit {
		return room.check(memory)
	}
	im.ui.Progress.Begin("looked up", 0)
	tally := newKeys{out: im.newSender(ctx)}
	defer tally.out.close()
	if err := cmp.Or(read(tally.take), tally.settle()); err != nil || tally.missingBytes == 0 {
		return err
	}
	added := int64(float64(memory) * float64(tally.missingBytes) / float64(tally.allBytes))
	if err := room.check(room.used + added); err != nil {
		return fmt.Errorf("%w; that includes the %s that it holds", err, terminal.FormatBytes(room.used))
	}
	return nil
}

// newKeys estimates what share of a file's data the cluster does not have yet. It asks EXISTS for each key, and weighs
// the key by the size of the calls that would create it. The share is missingBytes divided by allBytes.
type newKeys struct {
	out                    *sender
	asked                  []*askedKey
	bytes                  int64 // the size of the current key's calls so far
	allBytes, missingBytes int64
}

type askedKey struct {
	bytes  int64
	exists respclient.Value
}

func (n *newKeys) take(c *redisimport.Call) error {
	for _, arg := range c.Args {
		n.bytes += int64(len(arg))
	}
	if !c.Unordered && !c.Barrier { // This call builds a part of a value. Ask only at the key's last call.
		return nil
	}
	key := &askedKey{bytes: n.bytes}
	n.asked, n.bytes = append(n.asked, key), 0
	exists := &redisimport.Call{DB: c.DB, Key: c.Key, Args: argsOf("EXISTS", string(c.Key)), Unordered: true}
	if err := n.out.add(exists, &key.exists); err != nil || len(n.asked) < windowCalls {
		return err
	}
	return n.settle()
}

// settle waits for the replies to the EXISTS commands sent so far, and adds their keys to allBytes and missingBytes.
func (n *newKeys) settle() error {
	err := n.out.finish()
	for _, key := range n.asked {
		n.allBytes += key.bytes
		if key.exists.Int == 0 {
			n.missingBytes += key.bytes
		}
	}
	n.asked = nil
	return err
}

// checkSourceFits fails if the data of a running source is clearly too large for the cluster. It goes by the memory
// that the keys take in the source. They may take less in Redoubt, so it accepts up to a quarter more than the
// cluster's limit.
func (im *importer) checkSourceFits(ctx context.Context, source *sourceMasters) error {
	room, memory := im.surveyMemory(ctx), int64(0)
	if room.limit == 0 {
		return nil
	}
	for _, m := range source.Masters {
		c, err := source.conn(ctx, m.Addr)
		if err != nil {
			return err
		}
		v, _ := c.Ask("INFO", "memory")
		if !strings.Contains(v.Str, "used_memory:") {
			im.ui.Warnf("whether the keys fit into the cluster's memory could not be checked: %s does not tell their size", c.Addr)
		}
		memory += psync.DataBytes(v.Str)
	}
	if memory <= room.limit+room.limit/4 {
		return nil
	}
	return room.check(memory)
}
