package pitr

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/engine"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// A command without keys, such as FLUSHALL, is sent to one shard after the other. It is one mistake with a position in
// each, and the moment before any but the first lacks what the others have removed (docs/adr/0079).

const (
	// broadcastSpan is how far apart two shards may have got a command that counts as one.
	broadcastSpan = time.Minute
	// reminderSpan is how far back a plan names the same command at other shards.
	reminderSpan = time.Hour
)

// broadcast is one command at all shards that it has reached.
type broadcast struct {
	parts []Match // oldest first
	// earlier has the uses at other shards that are too old to count as parts.
	earlier []Match
}

// mayFlush spares most positions a search. A script may flush without its entry saying so.
var mayFlush = regexp.MustCompile(`(?i)flush|evalsha|fcall`)

// choosePositions turns --before into the positions before which shards are cut. The first one is the moment.
func (x *extraction) choosePositions(ctx context.Context) ([]position, error) {
	named, err := x.findPosition(ctx, x.cluster, x.sel.Before)
	if err != nil {
		return nil, err
	}
	b, err := x.findBroadcast(ctx, named)
	if err != nil || len(b.parts) == 0 {
		return []position{named}, err
	}
	own := slices.IndexFunc(b.parts, func(m Match) bool { return m.shard == named.shard })
	switch {
	case x.sel.additive: // Each shard gives all that it has lost, although that is not one moment.
	case x.command != "":
		b.parts = b.parts[:1]
	default: // Data are replaced, so the operator's position stands.
		b.earlier = append(b.earlier, b.parts[:own]...)
		b.parts = b.parts[own : own+1]
	}
	for _, m := range b.earlier {
		x.notef("shard %.8s ran %s earlier, at %s, so this moment lacks what that removed; --before %s has it",
			m.shard.ID, m.name(), m.Time, m.Position)
	}
	positions := make([]position, len(b.parts))
	for i, m := range b.parts {
		if positions[i], err = x.findPosition(ctx, x.cluster, m.Position); err != nil {
			return nil, err
		}
	}
	return positions, nil
}

// findBroadcast returns the zero value unless the position has a flush, or the command without keys that was named.
func (x *extraction) findBroadcast(ctx context.Context, named position) (none broadcast, _ error) {
	if len(x.cluster.Shards) == 1 {
		return none, nil
	}
	e, err := x.entryAt(ctx, named)
	if err != nil {
		return none, ctx.Err() // What precedes the entry may be intact, and the replay says so if it is not.
	}
	q := Query{
		Since: archive.FormatTime(e.Time() - reminderSpan.Milliseconds()),
		Until: archive.FormatTime(e.Time() + broadcastSpan.Milliseconds()),
	}
	switch {
	case x.command == "" && mayFlush.Match(e.Data):
		q.Commands = []string{"flushall", "flushdb"}
	case x.command != "" && !takesKeys(x.command):
		q.Commands = []string{x.command}
	default:
		return none, nil
	}
	found, err := x.Search(ctx, q)
	if err != nil {
		x.notef("the other shards were not searched for the same command: %s", err.Error())
		return none, ctx.Err()
	}
	named.at.Command = max(named.at.Command, 1)
	i := slices.IndexFunc(found.Matches, func(m Match) bool { return m.Position == named.text(x.cluster) })
	if i < 0 {
		return none, nil
	}
	return broadcastOf(found.Matches[i], found.Matches), nil
}

func takesKeys(command string) bool {
	spec := engine.Table.Get(strings.ToLower(command))
	return spec != nil && spec.HasKeys()
}

// broadcastOf finds the counterparts of a command. Two uses belong together if each is the other's nearest, so that a
// command that was sent to all shards twice is two mistakes.
func broadcastOf(named Match, all []Match) (b broadcast) {
	all = slices.DeleteFunc(slices.Clone(all), func(m Match) bool { return !m.repeats(named) })
	byShard := map[*archive.Shard][]Match{}
	for _, m := range all {
		byShard[m.shard] = append(byShard[m.shard], m)
	}
	isNearest := func(m, to Match) bool {
		nearer := func(a, b Match) int { return cmp.Compare(a.distance(to), b.distance(to)) }
		return slices.MinFunc(byShard[m.shard], nearer).Position == m.Position
	}
	for _, m := range slices.CompactFunc(all, func(a, b Match) bool { return a.Position == b.Position }) {
		switch {
		case m.Position == named.Position:
			b.parts = append(b.parts, m)
		case m.shard == named.shard || !isNearest(m, named) || !isNearest(named, m):
		case m.distance(named) <= broadcastSpan:
			b.parts = append(b.parts, m)
		default:
			b.earlier = append(b.earlier, m)
		}
	}
	return b
}

func (m Match) distance(other Match) time.Duration {
	return (time.Duration(m.TimeMilli-other.TimeMilli) * time.Millisecond).Abs()
}

func (m Match) name() string {
	if len(m.Command) == 0 {
		return m.Cause
	}
	return strings.ToUpper(m.Command[0].head)
}

// repeats reports whether two commands have the same effect on their shards.
func (m Match) repeats(other Match) bool {
	switch name := m.name(); {
	case name != other.name():
		return false
	case name == "FLUSHALL":
		return true
	case name == "FLUSHDB":
		return m.DB == other.DB
	}
	return slices.Equal(m.Command, other.Command)
}
