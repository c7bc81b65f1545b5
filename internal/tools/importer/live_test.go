package importer

import (
	"encoding/json"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func TestProgressOutlastsALeader(t *testing.T) {
	var addr atomic.Value
	var died, replaced atomic.Bool
	addr.Store(resptest.Fake(t, func(words []string) string {
		reply := []byte("role:slave\r\n")
		if words[0] != "INFO" {
			replaced.Store(died.Load())
			leader := cluster.MemberStatus{ID: "n1", RespAddr: addr.Load().(string), State: "leader"}
			reply, _ = json.Marshal(cluster.ClusterStatus{LeaderID: "n1", Members: []cluster.MemberStatus{leader}})
		} else if !replaced.Load() {
			died.Store(true)
			return ""
		}
		w := wire.NewWriter()
		w.Bulk(reply)
		return string(w.Bytes())
	}))
	im := &importer{Admin: &clusterclient.Admin{Addr: addr.Load().(string)}}
	if info, err := im.progress(t.Context()); err != nil || info["role"] != "slave" {
		t.Errorf("got %v, %v", info, err)
	}
}
