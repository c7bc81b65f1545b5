package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

// targetLimits are the cluster's settings that decide whether it takes a key as it is. A size of 0 is unknown.
type targetLimits struct {
	entryBytes, argumentBytes int
	evicts                    bool
}

func (im *importer) surveyLimits(ctx context.Context, leader string) (l targetLimits) {
	setting := func(name string) string {
		if v, err := im.Inspect(ctx, leader, "CONFIG", "GET", name); err == nil && len(v.Elems) == 2 {
			return v.Elems[1].Str
		}
		return ""
	}
	l.entryBytes, _ = strconv.Atoi(setting("raft-max-entry-bytes"))
	l.argumentBytes, _ = strconv.Atoi(setting("proto-max-bulk-len"))
	l.evicts = setting("maxmemory-policy") != "noeviction" || setting("maxmemory-evict-keys") != ""
	return l
}

// callOverheadBytes is more than what a log entry needs for a call, besides its arguments and their lengths.
const callOverheadBytes = 256

// check fails if the cluster would refuse a call for its size.
func (l targetLimits) check(c *redisimport.Call) error {
	const lengthBytes = 4
	size, longest := callOverheadBytes, 0
	for _, arg := range c.Args {
		size, longest = size+lengthBytes+len(arg), max(longest, len(arg))
	}
	setting, limit := "raft-max-entry-bytes", l.entryBytes
	if limit == 0 || size <= limit {
		setting, limit, size = "proto-max-bulk-len", l.argumentBytes, longest
	}
	if limit == 0 || size <= limit {
		return nil
	}
	return fmt.Errorf("%w: the key %.100q (database %d) needs %d bytes at once, and the cluster's %s is %d",
		redisimport.ErrTooLarge, c.Key, c.DB, size, setting, limit)
}

// try imports an RDB file into a state machine in this process, and fails if the cluster would refuse or lack anything.
// It deletes each key at once, so it needs memory for one value at most.
func (im *importer) try(src io.Reader) (*redisimport.File, error) {
	r := &replay{
		machine: fsm.New(), units: redisimport.Batch{DatabasesMax: im.databases, BytesMax: 1 << 30},
		skipsUnsupported: im.opts.SkipUnsupported,
	}
	if err := r.begin(im.databases); err != nil {
		return nil, err
	}
	f, err := im.read(src, im.unsupported.add, func(c *redisimport.Call) error {
		return cmp.Or(im.limits.check(c), r.try(c))
	})
	if err == nil {
		err = r.flushTrial()
	}
	if err == nil {
		err = im.checkUnsupported()
	}
	return f, err
}

// try applies a call, and deletes the key that it completes.
func (r *replay) try(c *redisimport.Call) (err error) {
	remove := func(key []byte) error {
		return r.units.AddCall(&redisimport.Call{DB: c.DB, Args: [][]byte{[]byte("DEL"), key}})
	}
	switch string(c.Args[0]) {
	case "HSET", "RPUSH", "SADD", "ZADD": // Such a part of a large value does not depend on the earlier ones.
		err = remove(c.Args[1])
	}
	if err = cmp.Or(err, r.units.AddCall(c)); err == nil && CreatesKey(c) {
		err = remove(c.Key)
	}
	if err != nil || len(r.units.Body) < replayBytes {
		return err
	}
	return r.flushTrial()
}

func (r *replay) flushTrial() error {
	if err := r.flush(); err != nil {
		return err
	}
	result := r.machine.Import()
	switch {
	case result.Failed == 0:
		return nil
	case result.FailedKeys == "":
		return errors.New(result.Failure)
	}
	return fmt.Errorf("the cluster would not take %s: %s", result.FailedKeys, result.Failure)
}
