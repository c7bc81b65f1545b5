package pitr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// position is a place in the log of one shard.
type position struct {
	shard *archive.Shard
	at    archive.Position
}

func (p position) target() archive.Target { return archive.Target{Before: p.at} }

// text returns the position as a search of the cluster prints it.
func (p position) text(c *archive.Cluster) string { return positionPrefix(c, p.shard) + p.at.String() }

func positionPrefix(c *archive.Cluster, shard *archive.Shard) string {
	if len(c.Shards) == 1 {
		return ""
	}
	return fmt.Sprintf("%.8s:", shard.ID)
}

// findPosition parses a position. One without a shard is from a time at which the cluster had no other, as the audit
// trail has them from before the first add-shard.
func (s *Source) findPosition(ctx context.Context, c *archive.Cluster, text string) (position, error) {
	to, prefix, err := Moment{Before: text}.parse(time.Now())
	if err != nil {
		return position{}, err
	}
	shard, unnamed := findShard(c.Shards, prefix)
	if unnamed == nil || prefix != "" {
		return position{shard, to.Before}, unnamed
	}
	var found position
	var choices []string
	for _, shard := range c.Shards {
		p := position{shard, to.Before}
		e, err := s.entryAt(ctx, p)
		if isAbsent(err) {
			continue
		} else if err != nil {
			return found, inShard(c, shard.ID, err)
		}
		if alone, err := s.ownsAllAt(ctx, p); err != nil {
			return found, inShard(c, shard.ID, err)
		} else if alone {
			found = p
			choices = append(choices, fmt.Sprintf("%s (%s)", p.text(c), archive.FormatTime(e.Time())))
		}
	}
	switch len(choices) {
	case 0:
		return found, unnamed
	case 1:
		return found, nil
	}
	return found, fmt.Errorf("position %s may be %s; give one of these", text, strings.Join(choices, " or "))
}

var errNoWrite = errors.New("the archive has no write")

// isAbsent tells a position that a shard's archive does not have from one that cannot be read.
func isAbsent(err error) bool {
	e, unreachable := errors.AsType[*archive.UnreachableError](err)
	return errors.Is(err, errNoWrite) || unreachable && e.Cause == nil
}

// entryAt returns the entry that has the write at a position.
func (s *Source) entryAt(ctx context.Context, p position) (none archive.Entry, _ error) {
	t, err := s.timeline(p.shard, p.target())
	if err != nil {
		return none, err
	}
	if _, err := t.Resolve(p.target()); err != nil {
		return none, err
	}
	for e, err := range s.reader.Entries(ctx, t, archive.Point{Index: p.at.Index - 1}) {
		if err != nil {
			return none, err
		} else if e.Index != p.at.Index {
			break
		}
		if _, hasCommand := e.Cut(p.at.Command - 1); hasCommand || p.at.Command == 0 && e.Time() != 0 {
			return e, nil
		}
	}
	return none, fmt.Errorf("%w at position %s", errNoWrite, p.at)
}

// ownsAllAt replays a shard to find out whether it had all slots at a position.
func (s *Source) ownsAllAt(ctx context.Context, p position) (bool, error) {
	t, err := s.timeline(p.shard, p.target())
	if err != nil {
		return false, err
	}
	r, end := s.beginProgress("searched", replayBytes(t, p.target(), p.target()))
	defer end()
	m, _, err := r.Replay(ctx, t, p.target(), archive.Options{Setup: pauseIndexes})
	return err == nil && ownedBy(p.shard, m) == slots.All(), err
}

// ownedBy returns the cluster's slots that a replayed shard serves.
func ownedBy(shard *archive.Shard, m *fsm.Machine) slots.Set {
	if s := cmp.Or(m.Slots(), m.FormerSlots()); s != nil {
		return s.Owned
	}
	if slices.ContainsFunc(shard.Runs, func(r *archive.Run) bool { return r.Cluster != r.Shard }) {
		return slots.Set{} // It was still an empty cluster of its own, and joined later.
	}
	return slots.All()
}
