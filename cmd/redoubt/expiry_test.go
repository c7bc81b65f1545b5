package main

import (
	"testing"
	"time"
)

// As a Redis replica does, a follower with local reads ends sessions although it hears from no leader.
//
//test:core
func TestFollowerWithoutALeaderHidesExpiredKeys(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3, "--enable-debug-command=yes", "--replica-serve-stale-data=yes")
		leader, follower := nodes[0], nodes[1]
		leader.expect("OK", "SET", "long", "valid", "EX", "600")
		leader.expect("OK", "SET", "token", "valid", "EX", "20")
		leader.expect("OK", "FT.CREATE", "grants", "SCHEMA", "role", "TAG")
		for key, seconds := range map[string]string{"ann": "20", "bob": "600"} {
			leader.expect("2", "HSET", key, "role", "admin", "name", key)
			leader.expect("1", "HEXPIRE", key, seconds, "FIELDS", "1", "role")
		}
		countAdmins := []string{"FT.SEARCH", "grants", "@role:{admin}", "LIMIT", "0", "0"}
		leader.expect("OK", "SET", "last", "written")
		follower.awaitReply("written", "GET", "last")
		follower.awaitReply("2", countAdmins...)
		leader.Kill()
		nodes[2].Kill()
		digest := follower.ask("DEBUG", "DIGEST")

		time.Sleep(15 * time.Second) // Time is virtual.
		follower.expect("valid", "GET", "token")
		time.Sleep(5 * time.Second)
		follower.expect("0", "EXISTS", "token")
		follower.expect("valid", "GET", "long")
		follower.expect("1", "HLEN", "ann")
		follower.expect("1", countAdmins...)
		follower.expect(digest, "DEBUG", "DIGEST")
	})
}
