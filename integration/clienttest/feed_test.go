package clienttest

import (
	"bytes"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestClientsReadFeeds runs the loops of docs/build/FEEDS.md in each library. A program takes the streams from FEED
// INFO, makes its ordered group, and reads each stream until a counter has gone from 1 to 20. Then it copies the keys
// with FEED READ. With shards it must follow ASK. Without, it loses replies to both commands.
func TestClientsReadFeeds(t *testing.T) {
	testenv.FullOnly(t, "TestFeedsPage of integration/manual")
	prepare(t)
	testenv.Must(t, installNodeModules("glide"))
	for shards, way := range map[int]string{1: "plain", 2: "shards"} {
		t.Run(way, func(t *testing.T) {
			s := testcluster.StartShards(t, shards, testcluster.Options{Nodes: 1})
			s.All[0].Do(strings.Fields("FEED CREATE f ORDERED go-redis ORDERED redis-py ORDERED ioredis ORDERED node-redis ORDERED glide")...)
			goTest := map[string]string{"plain": "TestGoRedisFeed", "shards": "TestGoRedisFeedOnShards"}[way]
			var all []*running
			for _, p := range []program{
				goProgram(goTest), pythonProgram("redis_py_feed").by(way), nodeProgram("ioredis-feed").by(way),
				nodeProgram("node-redis-feed").by(way), program{"glide", "glide", []string{"node", "feed.js"}}.by(way),
			} {
				addrs := s.Addrs()
				if shards == 1 {
					addrs = []string{loseReplies(t, addrs[0], "\r\nincr\r\n", "value\r\n$2\r\n13", "cause\r\n$4\r\nscan")}
				}
				all = append(all, p.start(t, addrs))
			}
			for _, r := range all {
				r.awaitReady(t)
			}
			for _, key := range slices.Repeat([]string{"b", "a"}[:shards], 20) { // one key in each shard
				s.Owner(key).Do("INCR", key)
			}
			for _, r := range all {
				r.awaitSuccess(t)
			}
			for _, shard := range s.All {
				groups := shard.Do("XINFO", "GROUPS", shard.Do("FEED", "INFO", "f").Fields()["stream"]).Elems
				for _, g := range groups {
					if f := g.Fields(); len(groups) != len(all) || f["pending"] != "0" || f["lag"] != "0" {
						t.Errorf("%d groups, with %v", len(groups), f)
					}
				}
			}
		})
	}
}

// loseReplies returns the address of a relay to a node. For each text in turn, it closes a connection instead of
// passing on the first reply that has the text.
func loseReplies(t *testing.T, addr string, texts ...string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	var lost atomic.Int32
	t.Cleanup(func() {
		_ = listener.Close()
		if n := int(lost.Load()); n < len(texts) {
			t.Errorf("no reply had %q", texts[n])
		}
	})
	relay := func(client net.Conn) {
		defer client.Close()
		node, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(node, client) // It ends when either side is closed.
			_ = node.Close()
		}()
		for buffer := make([]byte, 64<<10); err == nil; {
			var n int
			n, err = node.Read(buffer)
			if next := int(lost.Load()); next < len(texts) && bytes.Contains(buffer[:n], []byte(texts[next])) {
				lost.Add(1)
				return
			}
			_, _ = client.Write(buffer[:n]) // The copy above notices a failure.
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go relay(client)
		}
	}()
	return listener.Addr().String()
}
