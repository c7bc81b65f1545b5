package pitr

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// The warnings of a plan name the writes that an extract lacks or may lack.

// noteEnds warns of each shard whose archive ends before the moment, unless it is known to have been idle: by a sign of
// life, or because it is the one that is restored into.
func (x *extraction) noteEnds(to archive.Target) {
	for _, c := range x.cuts {
		t, who := c.timeline, x.archiveOf(c)
		if c.reached || x.isRemoved(c.shard.ID) || c.to != (archive.Target{}) {
			continue
		}
		if t.Lost.Index != 0 {
			x.losef(safeguard.RecentWrites, "%s once went on to %s, but its objects after %s are gone",
				who, t.Lost.String(), t.End.String())
			continue
		}
		through, slack := t.Through, uploadWait.Milliseconds()
		if to.Time == 0 { // The last uploads of busy shards are never at the same instant.
			through += slack
		}
		switch end := archive.FormatTime(t.Through); {
		case x.into.vouchesFor(c.shard, t):
		case t.Sign != nil && t.Sign.At > t.Through+slack && (to == archive.Target{} || through < x.moment):
			x.losef(safeguard.RecentWrites, "%s ends at %s, but the cluster still ran at %s: its uploads had stalled, "+
				"so later writes are missing", who, end, archive.FormatTime(t.Sign.At))
		case through < x.moment:
			x.notef("%s ends earlier by %s, at %s. Either nothing was written after that, or uploads had stopped "+
				"and those writes are missing", who, time.Duration(x.moment-t.Through)*time.Millisecond, end)
		}
	}
}

// doubtOf returns why a cut at the end of its source may lack later writes, or "".
func (x *extraction) doubtOf(c *cut) string {
	switch {
	case c.reached, c.to != archive.Target{}, x.into.vouchesFor(c.shard, c.timeline):
		return ""
	case x.temp != "":
		return "a data directory ends where its node stopped or lost touch"
	}
	return "an archive ends with its last upload"
}

// noteDoubts warns of the newest moment of a source, unless the backup, the cluster or noteEnds says what is missing.
func (x *extraction) noteDoubts(to archive.Target) {
	for _, c := range x.cuts {
		told := x.MarksDoubt || x.temp == "" && (to != archive.Target{} || x.into.lacks[c.shard.ID] != 0)
		const format = "%s, so writes after %s may be missing"
		switch doubt := x.doubtOf(c); {
		case doubt == "" || told:
		// The cluster may have run on for any time without this node, and its directory cannot tell.
		case x.into.isRestored && x.temp != "" && to == archive.Target{}:
			x.losef(safeguard.RecentWrites, format, doubt, archive.FormatTime(c.at.Time))
		default:
			x.notef(format, doubt, archive.FormatTime(c.at.Time))
		}
	}
}

// archiveOf names the part of the archive that a cut is from.
func (x *extraction) archiveOf(c *cut) string {
	if len(x.cluster.Shards) > 1 {
		return fmt.Sprintf("the archive of shard %.8s", c.shard.ID)
	}
	if x.temp != "" {
		return "the data directory"
	}
	return "the archive"
}

// noteTimelines warns of the timelines that have writes from before the moment which the extract lacks.
func (x *extraction) noteTimelines(ctx context.Context, newest bool) {
	seen := map[*archive.Shard]bool{}
	for _, c := range x.cuts {
		if seen[c.shard] {
			continue
		}
		seen[c.shard] = true
		of := ""
		if len(x.cluster.Shards) > 1 {
			of = fmt.Sprintf(" of shard %.8s", c.shard.ID)
		}
		for _, b := range x.passedOver(ctx, c.shard, c.timeline) {
			if newest || b.first.Time <= x.moment {
				x.notef("this is timeline %s%s, without the writes that only timeline %s has, up to %s. "+
					"--timeline %[3]s takes that one instead", c.timeline.ID, of, b.ID, b.End.String())
			}
		}
	}
}

// noteTarget warns of a restore into another cluster, if that has had data of its own or may guard the keys less well.
func (x *extraction) noteTarget(defined definitions) {
	if len(x.into.shards) == 0 || x.into.is(x.cluster) {
		return
	}
	if !x.into.unused {
		x.notef("this is the history of cluster %s, which is not the one at --addr", terminal.Sanitize(x.cluster.ID))
	}
	if u := defined.users[acl.DefaultName]; u != nil && !x.sel.Users && x.sel.onlyKeys() && !slices.Equal(u.Rules(), acl.Default().Rules()) {
		x.notef("the default user was off or had rules of its own. Without --users, whoever may log in to the " +
			"cluster at --addr can read these keys")
	}
}

func oneShard(missing slots.Set) string {
	return fmt.Sprintf("this is only one shard of its cluster, without slots %s", missing)
}
