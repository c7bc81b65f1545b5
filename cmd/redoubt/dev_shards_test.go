package main

import (
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/internal/testkit/testport"
)

func TestDevHasAProxyForShards(t *testing.T) {
	testenv.FullOnly(t, "TestShardCommands")
	t.Parallel()
	dir, port := t.TempDir(), testport.Reserve(t, 10)
	at := func(offset int) string { return strconv.Itoa(port + offset) }
	for _, count := range []string{"1", "2"} {
		proxy := &node{resp: localAddr(port + 9), process: launch(t, "dev", "--shards", "3", "--nodes", "1", "--dir", dir,
			"--http-port", "0", "--port", at(0), "--raft-port", at(3), "--standalone-port", at(6), "--proxy-port", at(9))}
		proxy.awaitOutput("Ctrl-C stops")
		testenv.Contains(t, proxy.out.String(), proxy.resp+", the proxy")
		for _, key := range []string{"a", "b", "c"} { // Each is in another shard.
			proxy.awaitReply(count, "INCR", key)
		}
		proxy.stop()
	}
}
