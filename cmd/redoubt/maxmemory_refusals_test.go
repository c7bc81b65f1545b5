package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLimitsThatDoNotFitAreRefused(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formKeepers(t, bed, "maxmemory 16mb")
		leader, follower := nodes[0], nodes[1]
		leader.expect("OK", "SET", "large", strings.Repeat("x", 4<<20))
		follower.awaitReply("1", "EXISTS", "large")
		testenv.Contains(t, follower.ask("CONFIG", "SET", "timeout", "5", "maxmemory", "2mb"), "ERR", "whole cluster")
		follower.expect("maxmemory 16777216 timeout 0", "CONFIG", "GET", "maxmemory", "timeout")
		follower.expect("OK", "CONFIG", "SET", "maxmemory", "8mb")
		leader.expect("OK", "CONFIG", "SET", "maxmemory", "2mb")
		expectLimit(nodes, 2)
		follower.expect("OK", "CONFIG", "SET", "maxmemory", "3mb") // A raise is never refused.
		if got := (&bedNode{bed: bed, t: t, resp: follower.standalone}).ask("CONFIG", "SET", "maxmemory", "1mb"); got != "OK" {
			t.Errorf("at the standalone port: %s", got)
		}
		follower.expect("OK", "CONFIG", "SET", "maxmemory", "0")

		set := []string{"cluster", "config", "set", "maxmemory", "1000000gb"}
		_, stderr, _ := follower.run(set...)
		testenv.Contains(t, strings.Join(strings.Fields(stderr), " "), "exceeds the memory", "nothing was changed")
		expectLimit(nodes, 0)
		if stdout, stderr, status := follower.run(append(set, "--force")...); status != 0 {
			t.Errorf("with --force: %s%s", stdout, stderr)
		}
	})
}
