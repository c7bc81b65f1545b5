package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// fakeShards imitates the restores of two shards, "a" and "b". before may change the status, or return a refusal.
type fakeShards struct {
	mu       sync.Mutex
	status   slots.Status
	switched int
	before   func(f *fakeShards, shardAndStep string) string
}

func (f *fakeShards) serve(shard *slots.ShardStatus, info *resp.RestoreInfo, words []string) string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var reply any
	switch words[1] {
	case "STATUS":
		var m cluster.MemberStatus
		m.ID, m.State, m.RespAddr = "n", "leader", shard.Nodes[0].RespAddr
		reply = cluster.ClusterStatus{LeaderID: m.ID, Members: []cluster.MemberStatus{m}}
	case "SHARDS":
		reply = f.status
	case "RESTORE":
		if refusal := f.before(f, shard.Shard+" "+words[2]); refusal != "" {
			return "-" + refusal + "\r\n"
		}
		reply = info
		switch words[2] {
		case "BEGIN":
			*info = resp.RestoreInfo{Bytes: 1}
			info.ID, _ = strconv.ParseUint(words[3], 10, 64)
		case "PART":
			info.Received, info.Loaded = 1, true
		case "END":
			*info = resp.RestoreInfo{Restored: info.ID}
			f.switched++
		}
	}
	text, _ := json.Marshal(reply)
	return "+" + string(text) + "\r\n"
}

func TestRestoreOfShardsIsInterrupted(t *testing.T) {
	var file bytes.Buffer
	testenv.Must(t, resptest.NewBackend().WriteBackup(&file))
	for _, tc := range []struct {
		step, refusal string // without a refusal, slots move at that step
		switched      int
		want          string
	}{
		{"b PART", "ERR no", 0, "shard b: no; the data is unchanged"},
		{"b END", "ERR no", 1, "shard a (slots 0-99): replaced\n  shard b (slots 100-16383): unchanged"},
		{"b PART", "^C", 0, "the data is unchanged"},
		{"a END", "^C", 2, "keys restored"},
		{"b PART", "", 2, "starting again"},
		{"b END", "", 4, "starting again"},
	} {
		f := &fakeShards{status: slots.Status{Cluster: "a", Self: "a", Shards: []slots.ShardStatus{
			{ShardInfo: slots.ShardInfo{Shard: "a", Owned: slots.Range(0, 99)}}, {ShardInfo: slots.ShardInfo{Shard: "b", Owned: slots.Range(100, slots.Count-1)}},
		}}}
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		f.before = func(f *fakeShards, step string) string {
			if step != tc.step {
				return ""
			}
			if tc.refusal == "" {
				f.status.Shards[0].Epoch = 1
			}
			if tc.refusal == "^C" {
				interrupt()
				return ""
			}
			return tc.refusal
		}
		f.mu.Lock()
		for i := range f.status.Shards {
			shard, info := &f.status.Shards[i], new(resp.RestoreInfo)
			shard.Nodes = []slots.Node{{RespAddr: resptest.Fake(t, func(words []string) string { return f.serve(shard, info, words) })}}
		}
		f.mu.Unlock()
		var out bytes.Buffer
		admin := &clusterclient.Admin{Addr: f.status.Shards[0].Nodes[0].RespAddr}
		err := Restore(ctx, admin, terminal.New(bytes.NewReader(file.Bytes()), &out, &out), "-", Options{})
		f.mu.Lock()
		if got := fmt.Sprint(&out, err); (err == nil) != (tc.switched >= 2) || f.switched != tc.switched || !strings.Contains(got, tc.want) {
			t.Errorf("%+v: %d shards have switched: %s", tc, f.switched, got)
		}
		f.mu.Unlock()
	}
}
