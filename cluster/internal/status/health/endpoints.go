package health

import (
	"sync"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

// endpointMemory has the endpoints that the present members have last told. The log does not have them, and they are
// needed most for a member that is down. The zero value is empty.
type endpointMemory struct {
	mu   sync.Mutex
	told map[memberAt]*api.Endpoints
}

// memberAt includes the address, because a node on another machine may take over a member's name.
type memberAt struct{ id, respAddr string }

// complete notes the endpoints of the members that have answered, and fills in those of the unreachable ones.
func (e *endpointMemory) complete(members []api.MemberStatus) {
	e.mu.Lock()
	defer e.mu.Unlock()
	told := make(map[memberAt]*api.Endpoints, len(members))
	for i := range members {
		m := &members[i]
		key := memberAt{m.ID, m.RespAddr}
		if m.State == api.StateUnreachable {
			m.Endpoints = e.told[key]
		}
		told[key] = m.Endpoints
	}
	e.told = told
}
