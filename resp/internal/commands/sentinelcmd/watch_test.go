package sentinelcmd

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
)

// successiveMasters shows the next of its ports as the master's at each look, and then stays with the last. LeaderAddr
// lags behind, as it does when an election ends between the two calls.
type successiveMasters struct {
	Roles
	ports []int
}

func (*successiveMasters) LeaderAddr() string { return "" }

func (m *successiveMasters) Topology() *topology.View {
	t := ledBy(m.ports[0])
	if len(m.ports) > 1 {
		m.ports = m.ports[1:]
	}
	return t
}

func ledBy(port int) *topology.View {
	return &topology.View{Master: &topology.Node{Host: "127.0.0.1", Port: port}}
}

// A client that hears of a master too early drops its connections to the old one, and sends their writes again.
func TestEachNewMasterSettlesBeforeItIsAnnounced(t *testing.T) {
	for waits, ports := range [][]int{{1}, {2}, {2, 3}} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			got, _ := settledTopology(t.Context(), &successiveMasters{ports: ports}, ledBy(1))
			if took := time.Since(began); got.Master.Port != ports[len(ports)-1] || took != time.Duration(waits)*role.SettleTime {
				t.Errorf("masters %v: %d is announced after %v", ports, got.Master.Port, took)
			}
		})
	}
}
