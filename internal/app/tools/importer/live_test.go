package importer

import (
	"encoding/json"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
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

// A source that has restarted has a new replication ID, and its import need not be aborted.
func TestRestartedSourceIsToldFromAnother(t *testing.T) {
	s, err := parseSource("redis://" + resptest.Fake(t, func([]string) string {
		w := wire.NewWriter()
		w.Bulk([]byte("redis_version:7.0.15\r\nrole:master\r\nmaster_replid:new\r\n"))
		return string(w.Bytes())
	}))
	if err != nil {
		t.Fatal(err)
	}
	for port, want := range map[string]string{s.port: "If the source has restarted", "1": "importing from another Redis"} {
		info := map[string]string{"master_host": s.host, "master_port": port, "import_replid": "old"}
		err := new(importer).checkSameSource(t.Context(), s, info)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
