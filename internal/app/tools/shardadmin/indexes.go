package shardadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
)

// CheckIndexes returns an error, with its remedy, if shards define search indexes or their aliases differently. Shards
// on which the user may not run FT._DUMP, or whose build lacks it, are left out.
func CheckIndexes(ctx context.Context, a *clusterclient.Admin) error {
	st, err := Status(ctx, a)
	if err != nil {
		return err
	}
	var ids []string
	var profiles []*profile
	for i := range st.Shards {
		shard := a.ForShard(&st.Shards[i])
		v, err := shard.Inspect(ctx, shard.Addr, "FT._DUMP")
		if retry.MayPass(err) {
			return fmt.Errorf("shard %s: read the search indexes: %w", Name(st.Shards[i].Shard), err)
		}
		if err != nil {
			continue
		}
		p := new(profile)
		for _, words := range v.Elems {
			p.search = append(p.search, words.Strings())
		}
		ids, profiles = append(ids, st.Shards[i].Shard), append(profiles, p)
	}
	if len(profiles) == 0 {
		return nil
	}
	var problems []string
	for _, d := range departures(ids, profiles) {
		problems = append(problems, d.Text)
	}
	if len(problems) == 0 {
		return nil
	}
	return errors.New(strings.Join(problems, "; ") + "; repeat the last FT.CREATE, FT.ALTER, FT.DROPINDEX or change of " +
		`the alias, or give all shards the indexes of one with "redoubt cluster copy-users-and-functions SHARD"`)
}
