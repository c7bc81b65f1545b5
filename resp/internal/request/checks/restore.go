package checks

import (
	"cmp"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
)

const errAwaitsRestore = "LOADING the cluster waits for its first restore (await-restore)"

// refusedBeforeRestore reports whether a command would show a client the empty cluster, write what the restore will
// replace, or lead a client to other shards, which do not wait.
func refusedBeforeRestore(s *session.Session, spec *command.Spec) bool {
	family := cmp.Or(spec.Parent, spec).Name
	switch {
	case !spec.InFSM() && family != "cluster" && (family != "ping" || s.Sentinel()):
		return false
	case spec.Name == "feed|list",
		!spec.Is(command.Write) && (family == "function" || strings.HasPrefix(family, "ft._")):
		return false // Shards join before the restore, and compare their functions, indexes and feeds for that.
	}
	s.Shared.Mu.Lock()
	defer s.Shared.Mu.Unlock()
	return s.Shared.Name != respclient.RestoreName
}
