package pitr

import (
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Digests counts the cluster's digests that the replays of an extract have passed.
type Digests struct {
	Equal     int `json:"equal"`
	Different int `json:"different"`
}

// replayOptions has a replay compare the digests on its way. The replay goes on after a difference, because on the
// night on which the archive is needed, the operator may prefer data that are a little off to none.
func (x *extraction) replayOptions(c *cut) archive.Options {
	o := archive.Options{Setup: pauseIndexes}
	if x.temp != "" || c.compared { // A data directory has no digests, and a second replay passes the same ones.
		return o
	}
	c.compared = true
	warned := false
	o.OnDigest = func(archive.Digest) { x.plan.Digests.Equal++ }
	o.OnDifference = func(err *archive.DigestError) {
		x.plan.Digests.Different++
		if !warned {
			x.losef(safeguard.Exactness, "the data may not be what the cluster had: %s", inShard(x.cluster, c.shard.ID, err))
		}
		warned = true
	}
	return o
}
