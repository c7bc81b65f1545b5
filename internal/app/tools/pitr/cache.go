package pitr

import (
	"context"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// A key of the named cache is usually missing because it was evicted, or because the application has invalidated it.
// Its old value may be stale, so a restore of missing keys brings it back only on request.

// findCache learns from the cluster which keys the extract must leave out.
func (r *Request) findCache(ctx context.Context, a *clusterclient.Admin) error {
	m, err := safeguard.NewMemory(ctx, a)
	if err != nil {
		return err
	}
	r.inCache = func(db int, key string, hasTTL bool) bool {
		// No prefix covers the empty name, so this is a database that is a cache as a whole.
		if slices.Contains(r.Databases, db) && m.InCache(db, "", true) {
			return false
		}
		return m.InCache(db, key, hasTTL)
	}
	return nil
}

// omitCache returns the function for fsm.Extract.Omit. That counts the keys which it leaves out.
func (s *Selection) omitCache(count *int) func(db int, key string, hasTTL bool) bool {
	*count = 0
	return func(db int, key string, hasTTL bool) bool {
		if s.inCache == nil || !s.inCache(db, key, hasTTL) {
			return false
		}
		*count++
		return true
	}
}

// announceCopiesAndCache warns of the copies that are on the other side of the cache's border than their originals.
func (k *keyRestore) announceCopiesAndCache() {
	var leaving, entering []string
	for _, key := range k.toWrite(passBeside) {
		to := k.request.place(key.Key)
		switch was, is := k.memory.Evicts(key.DB, key.Name, key.hasTTL), k.memory.Evicts(to.DB, to.Name, key.hasTTL); {
		case was && !is:
			leaving = append(leaving, to.Name)
		case is && !was:
			entering = append(entering, to.Name)
		}
	}
	if len(leaving) > 0 {
		k.warnf("the copies of %s of the cache cannot be evicted, and take memory from other keys until you delete them: %s",
			terminal.Count(len(leaving), "key"), shortList(leaving))
	}
	if len(entering) > 0 {
		k.warnf("the copies of %s become part of the cache, and may be evicted at any time: %s",
			terminal.Count(len(entering), "key"), shortList(entering))
	}
}
