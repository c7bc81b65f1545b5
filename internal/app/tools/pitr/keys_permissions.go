package pitr

import (
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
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
	for _, p := range k.passes() {
		for batch := range batchesOf(k.toWrite(p)) {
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
