package addresslist

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/clientuse"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/network"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var members = []cluster.MemberStatus{
	{ID: "n4", RespAddr: "d:6379", RaftAddr: "inner-d:7379", TLSPort: 6380},
	{ID: "n5", RespAddr: "e:6379", RaftAddr: "inner-e:7379"},
	{ID: "w", RespAddr: "w:6379", Witness: true},
}

func TestProxyIsWarnedOfOnlyWithProof(t *testing.T) {
	oneDown := slices.Clone(members)
	oneDown[1].State = cluster.StateUnreachable
	for name, tc := range map[string]struct {
		reach   link.Reach
		members []cluster.MemberStatus
		stale   bool
	}{
		"it names a member":            {link.Reach{Cluster: "x", Named: []string{"n1", "n5"}, Silent: true}, members, false},
		"it names a removed node":      {link.Reach{Cluster: "x", Named: []string{"n1"}}, oneDown, true},
		"it names only a witness":      {link.Reach{Cluster: "x", Named: []string{"w"}}, members, true},
		"nobody answers":               {link.Reach{Cluster: "x", Silent: true}, members, true},
		"that may be a member's place": {link.Reach{Cluster: "x", Silent: true}, oneDown, false},
		"it may be a load balancer":    {link.Reach{Cluster: "x", Named: []string{"n1"}, Unsure: true}, members, false},
		"it is about another shard":    {link.Reach{Cluster: "y", Named: []string{"n1"}}, members, false},
		"it does not tell":             {link.Reach{}, members, false},
	} {
		p := clientuse.Connected{TLS: true, About: link.About{Nodes: tc.reach}}
		if text := ProxyWarning(p, "x", tc.members); (text != "") != tc.stale {
			t.Errorf("%s: %q", name, text)
		} else if tc.stale {
			testenv.Contains(t, text, "--nodes d:6380,e:6379,", "will not find the cluster")
		}
	}
}

// emptyNetwork has a server that hangs up at the address "mute:1", and nobody elsewhere.
type emptyNetwork struct{ network.Network }

func (emptyNetwork) Dial(_ context.Context, addr string) (net.Conn, error) {
	if addr != "mute:1" {
		return nil, errors.New("refused")
	}
	near, far := net.Pipe()
	return near, far.Close()
}

func TestJoinIsStaleOnlyWithProof(t *testing.T) {
	admin := &clusterclient.Admin{Options: clusterclient.Options{Network: emptyNetwork{}}}
	paths := tracer{admin: admin, status: &cluster.ClusterStatus{ClusterID: "x", Members: members}}
	owner := members[1]
	for addr, stale := range map[string]bool{
		"d:6379": false, "d:6380": false, "inner-d:6379": false, "inner-d:7379": false, "w:6379": false, "mute:1": false,
		"a:6379": true, "d:6400": true, "e:6379": true, "127.0.0.1:6379": true,
	} {
		reach := paths.traceAll(t.Context(), owner, []string{"b:6379", addr})
		if isStale(reach, without(members, owner.ID)) != stale {
			t.Errorf("%s: %+v", addr, reach)
		}
	}
}

func TestNameOfAMemberIsResolved(t *testing.T) {
	st := &cluster.ClusterStatus{Members: []cluster.MemberStatus{{ID: "n1", RespAddr: "127.0.0.1:1", RaftAddr: "127.0.0.1:2"}}}
	paths := tracer{admin: new(clusterclient.Admin), status: st}
	if reach := paths.trace(t.Context(), "localhost:1"); !slices.Equal(reach.Named, []string{"n1"}) {
		t.Errorf("%+v", reach)
	}
	if reach := paths.trace(t.Context(), "no..name:1"); !reach.Unsure { // No name server is asked for that.
		t.Errorf("%+v", reach)
	}
}
