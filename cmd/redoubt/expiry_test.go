package main

import (
	"testing"
	"time"
)

// As a Redis replica does, a follower ends sessions although it hears from no leader.
//
//test:core
func TestFollowerWithoutALeaderHidesExpiredKeys(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3, "--enable-debug-command=yes")
		leader, follower := nodes[0], nodes[1]
		leader.expect("OK", "SET", "long", "valid", "EX", "600")
		leader.expect("OK", "SET", "token", "valid", "EX", "20")
		follower.awaitReply("valid", "GET", "token")
		leader.Kill()
		nodes[2].Kill()
		digest := follower.ask("DEBUG", "DIGEST")

		time.Sleep(15 * time.Second) // Time is virtual.
		follower.expect("valid", "GET", "token")
		time.Sleep(5 * time.Second)
		follower.expect("0", "EXISTS", "token")
		follower.expect("valid", "GET", "long")
		follower.expect(digest, "DEBUG", "DIGEST")
	})
}
