package configcmd

import (
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// checkLimitAtFollower refuses to lower maxmemory below the data at a follower's main port. On a replica of Redis that
// is harmless, but here the leader would evict keys or refuse writes.
func (e Env) checkLimitAtFollower(values keptsettings.Values) error {
	limit, present := values[keptsettings.MaxMemory].Number, e.Config.Bytes(keptsettings.MaxMemory)
	lowers := limit > 0 && (present == 0 || limit < present)
	if used := e.Backend.MemoryInfo().Used; lowers && limit < used && !e.Session.Standalone() && !e.Backend.Leading() {
		return fmt.Errorf("this node is a replica, but maxmemory holds for the whole cluster, whose data take %d bytes; "+
			"if you mean to go below that, send the command to the master", used)
	}
	return nil
}
