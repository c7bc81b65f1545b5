package importer

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

// This file finds the keys that would arrive without a part of their state. With --skip-unsupported they do arrive.

// lostProtection describes what a key loses in a cluster that evicts.
const lostProtection = "the protection by BLESS, without which the cluster's maxmemory-policy may evict the key"

// noteLacks returns a sink that passes calls to take, and tells leaveOut what their keys will lack in the cluster. If
// leaveOut is nil, such a key is an error.
func (l targetLimits) noteLacks(leaveOut func(int, []byte, string), take redisimport.Sink) redisimport.Sink {
	return func(c *redisimport.Call) error {
		what := c.Lacks
		if c.Protected && l.evicts {
			what = lostProtection
		}
		switch {
		case what == "":
		case leaveOut == nil:
			return fmt.Errorf("%w: %s; --skip-unsupported imports the rest of the key", rdb.ErrUnsupported, what)
		default:
			leaveOut(c.DB, c.Key, what)
		}
		return take(c)
	}
}

// noteProtectedKeys records a loss if a running server has keys under BLESS, and the cluster evicts. Neither DUMP nor
// the leader's import tells of such keys.
func (im *importer) noteProtectedKeys(ctx context.Context, c *sourceConn) {
	if n, _ := strconv.Atoi(c.Info["blessed_keys"]); n > 0 {
		if leader, err := im.LeaderAddr(ctx); err != nil || im.surveyLimits(ctx, leader).evicts {
			im.noteLoss("keys of %s would lose %s", c.Addr, lostProtection)
		}
	}
}

// surveyProtection is noteProtectedKeys for all masters.
func (im *importer) surveyProtection(ctx context.Context, source *sourceMasters) error {
	for _, m := range source.Masters {
		c, err := source.fresh(ctx, m.Addr)
		if err != nil {
			return err
		}
		im.noteProtectedKeys(ctx, c)
	}
	return nil
}

// isKeyDB goes by a field of INFO that only KeyDB has. Its redis_version is that of an ordinary Redis.
func (c *sourceConn) isKeyDB() bool { return c.Info["mvcc_depth"] != "" }

// noteDumpLosses records what a scan or a relay loses because it reads the keys of a server by DUMP.
func (im *importer) noteDumpLosses(c *sourceConn) {
	if c.isKeyDB() {
		im.noteLoss("%s is KeyDB, whose DUMP lacks the expiries of fields and members; its RDB file has them", c.Addr)
	}
}

// noteFieldTTLs records a loss if one of Redoubt's own files has TTLs of fields, which only a restore reads.
func (im *importer) noteFieldTTLs(read *redisimport.File) {
	if n := read.HashesWithoutTTLs; n > 0 {
		im.noteLoss("the TTLs of hash fields are dropped (keys affected: %d); redoubt restore keeps those of a backup", n)
	}
}

// noteStreamState records a loss if one of Redoubt's own files has state of streams that only a restore reads.
func (im *importer) noteStreamState(file io.Reader) error {
	n, err := fsm.CountStreamsWithOwnState(file)
	if n > 0 {
		im.noteLoss("streams lose their IDMP IDs, their settings of XCFGSET and the releases of XNACK (keys affected: %d)", n)
	}
	return err
}
