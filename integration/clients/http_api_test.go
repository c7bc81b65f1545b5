package clients

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/httpcall"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The leader is killed under writers at a node that survives, and under writers of a proxy, which uses the leader.
func TestHTTPWritesSurviveKills(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true, HTTPAPIPorts: true})
	proxyAddr := testcluster.FreeAddr(t)
	c.StartProxy("--http-api", proxyAddr)
	for round := range testenv.Size(1, 4) {
		leader := c.Leader()
		survivor := c.Followers()[0]
		var writers sync.WaitGroup
		var stop atomic.Bool
		var acks [6]atomic.Int64
		for i := range acks {
			client := talk.DialHTTP(t, []string{survivor.HTTPAPIAddr, proxyAddr}[i%2], "any")
			writers.Go(func() { writeInOrder(t, client, fmt.Sprint("list:", round, ":", i), i/2, &acks[i], &stop) })
		}
		awaitProgress := func() {
			for i := range acks {
				goal := acks[i].Load() + 5
				testcluster.Await(t, "writes go on", func() bool { return acks[i].Load() >= goal || t.Failed() })
			}
		}
		awaitProgress()
		leader.Kill9()
		awaitProgress()
		stop.Store(true)
		writers.Wait()
		leader.Launch()
		c.AwaitVoters(3)
	}
}

// writeInOrder appends to a list in one of three forms. Each reply is the list's length, which shows any write that was
// lost or has run twice.
func writeInOrder(t *testing.T, c *httpcall.Client, key string, form int, acks *atomic.Int64, stop *atomic.Bool) {
	for length := int64(0); !stop.Load(); acks.Add(1) {
		push := []string{"RPUSH", key, fmt.Sprint(length)}
		var v respclient.Value
		var err error
		switch form {
		case 0:
			v, err = c.Do(push...)
			v.Elems = []respclient.Value{v}
		case 1:
			v, err = c.Pipeline(push, push, push)
		default:
			v, err = c.Transaction(push, push)
		}
		if err != nil || v.IsError() {
			t.Errorf("%s at %s: %v, %v", key, c.Addr, v, err)
			return
		}
		for _, reply := range v.Elems {
			if length++; reply.Int != length {
				t.Errorf("%s at %s: got %v, want %d", key, c.Addr, reply, length)
				return
			}
		}
	}
}

func TestHTTPSessionsAreOrdinary(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, HTTPAPIPorts: true, Flags: []string{"--log-format", "json"}})
	follower := c.Followers()[0]
	client := talk.DialHTTP(t, follower.HTTPAPIAddr, "")
	for i := range 4 { // A follower may not have applied a change when the leader acknowledges it.
		password := fmt.Sprint("secret", i)
		c.Do("ACL", "SETUSER", "app", "on", "resetpass", ">"+password, "~*", "+@all")
		if v, err := client.Do("PING"); err != nil || !v.IsError() {
			t.Fatalf("an old password: %v, %v", v, err)
		}
		client.Token = "app:" + password
		if v, err := client.Do("PING"); err != nil || v.Str != "PONG" {
			t.Fatalf("a new password: %v, %v", v, err)
		}
	}
	info, err := respclient.Check(client.Do("CLIENT", "INFO"))
	testenv.Must(t, err)
	_, err = respclient.Check(client.Do("FLUSHALL"))
	testenv.Must(t, err)
	addr := strings.TrimPrefix(strings.Fields(info.Str)[1], "addr=")
	testenv.Contains(t, fmt.Sprint(testnode.Audited("FLUSHALL", follower)), addr, "app", "http-api-port")
}
