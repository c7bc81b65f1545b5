package pitr

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/safeguard"
)

// checkPermissions fails if the user may not write one of the keys, which would otherwise stop the restore halfway.
func (k *keyRestore) checkPermissions(ctx context.Context) error {
	user, err := k.admin.DoAtLeader(ctx, "ACL", "WHOAMI")
	if err == nil {
		_, err = k.admin.DoAtLeader(ctx, "ACL", "DRYRUN", user.Str, "PING")
	}
	if errors.Is(err, clusterclient.ErrNoLeader) { // Each of the next steps would wait as long again.
		return err
	}
	if err != nil {
		k.warnf("whether this user may write the keys could not be checked: %s", err.Error())
		return nil
	}
	shards, err := targetShards(ctx, k.admin, false)
	if err != nil {
		shards = nil // Each key is tried then.
	}
	alike := slices.DeleteFunc(shards, func(s *clusterclient.Shard) bool { return !safeguard.MayUseEveryKey(ctx, s.Admin) })
	for _, p := range k.passes() {
		for batch := range batchesOf(k.toTry(p, alike)) {
			questions := make([]clusterclient.Question, len(batch))
			for i, key := range batch {
				to := k.target(p, key)
				questions[i] = clusterclient.Question{Key: to, Words: []string{"ACL", "DRYRUN", user.Str, "RESTORE", to.Name, "0", ""}}
			}
			replies, err := k.asker.Ask(questions)
			if err != nil {
				return err
			}
			for i, reply := range replies {
				if !reply.IsError() && reply.Str != "OK" {
					return fmt.Errorf("%s cannot be restored: %s", shownKey(questions[i].Key), reply.Str)
				}
			}
		}
	}
	return nil
}

// toTry returns the keys of a pass whose permissions must be checked. On the shards in alike, where the user's rights
// do not depend on names, one key stands for its database.
func (k *keyRestore) toTry(p keyPass, alike clusterclient.SlotMap) []*chosenKey {
	type place struct{ shard, db int }
	tried := map[place]bool{}
	return slices.DeleteFunc(k.toWrite(p), func(key *chosenKey) bool {
		to := k.target(p, key)
		slot := slots.Of([]byte(to.Name))
		at := place{slices.IndexFunc(alike, func(s *clusterclient.Shard) bool { return s.Owned.Has(slot) }), to.DB}
		if tried[at] {
			return true
		}
		tried[at] = at.shard >= 0
		return false
	})
}
