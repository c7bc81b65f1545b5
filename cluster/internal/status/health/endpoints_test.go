package health

import (
	"testing"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
)

func TestUnreachableMemberKeepsItsEndpointsAtItsAddress(t *testing.T) {
	var memory endpointMemory
	told := &api.Endpoints{HTTP: "http://a:8379"}
	memory.complete([]api.MemberStatus{{ID: "n1", RespAddr: "a:6379", Endpoints: told}})
	for _, c := range []struct {
		addr string
		want *api.Endpoints
	}{{"a:6379", told}, {"a:6379", told}, {"b:6379", nil}} {
		members := []api.MemberStatus{{ID: "n1", RespAddr: c.addr, State: api.StateUnreachable}}
		memory.complete(members)
		if members[0].Endpoints != c.want {
			t.Errorf("at %s it has %v, want %v", c.addr, members[0].Endpoints, c.want)
		}
	}
}
