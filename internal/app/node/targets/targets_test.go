package targets

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/cluster/shard"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func silent(host string) cluster.MemberStatus {
	return cluster.MemberStatus{ID: "n1", RespAddr: host + ":6379"}
}

func telling(host, url string) cluster.MemberStatus {
	m := silent(host)
	m.Endpoints = &cluster.Endpoints{HTTP: url}
	return m
}

func TestList(t *testing.T) {
	var members []cluster.MemberStatus
	l := &Lister{
		Removed: func() bool { return false }, Confirm: func(context.Context) error { return nil },
		Shards: func(context.Context) (shards []shard.Members) {
			for _, m := range members { // Each is a shard of its own, so all may have one name.
				shards = append(shards, shard.Members{Shard: m.RespAddr, Status: cluster.ClusterStatus{Members: []cluster.MemberStatus{m}}})
			}
			return shards
		},
	}
	expect := func(what, want string, present ...cluster.MemberStatus) {
		t.Helper()
		members = present
		groups, err := l.List(t.Context())
		testenv.Must(t, err)
		var got []string
		for _, g := range groups {
			got = append(got, g.Targets...)
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%s: got %q, want %q", what, text, want)
		}
	}
	a := telling("a", "https://a:1")
	expect("a member without a port is left out", "a:1 b:2", a, telling("b", "http://b:2"), telling("c", ""))
	expect("a member that is down keeps its port", "a:1 b:2", a, silent("b"), silent("c"))
	expect("no port is guessed while they differ", "a:1 b:2", a, silent("b"), silent("d"))
	expect("a removed member is gone", "a:1", a)
	expect("an unknown member gets the common port", "a:1 b:1 [::2]:1", a, silent("b"), silent("[::2]"))
	expect("but not that of its neighbour", "a:1", a, cluster.MemberStatus{ID: "n2", RespAddr: "a:6380"})
}

func TestNodeOutsideItsClusterListsNobody(t *testing.T) {
	removed, cutOff := false, errors.New("no leader")
	l := &Lister{Removed: func() bool { return removed }, Confirm: func(context.Context) error { return cutOff }}
	if groups, err := l.List(t.Context()); !errors.Is(err, cutOff) {
		t.Errorf("a node that is cut off lists %v, %v", groups, err)
	}
	removed = true
	if groups, err := l.List(t.Context()); err != nil || groups == nil || len(groups) > 0 {
		t.Errorf("a removed node lists %#v, %v", groups, err)
	}
}
