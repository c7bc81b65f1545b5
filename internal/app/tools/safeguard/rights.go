package safeguard

import (
	"context"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// MayUseEveryKey reports whether the rights of the tool's user on a shard do not depend on the names of keys. A tool
// then needs to try a command on only one key of each database. The result is false if the shard does not tell.
func MayUseEveryKey(ctx context.Context, shard *clusterclient.Admin) bool {
	name, err := shard.DoAtLeader(ctx, "ACL", "WHOAMI")
	if err != nil {
		return false
	}
	user, err := shard.DoAtLeader(ctx, "ACL", "GETUSER", name.Str)
	fields := map[string]respclient.Value{}
	for i := 0; i+1 < len(user.Elems); i += 2 {
		fields[user.Elems[i].Str] = user.Elems[i+1]
	}
	return err == nil && fields["keys"].Str == "~*" && len(fields["selectors"].Elems) == 0
}
