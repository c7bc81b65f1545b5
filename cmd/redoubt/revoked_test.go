package main

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/nodesim"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The follower applies nothing from just before the change until the client's command has reached the leader.
func TestLaggingFollowerTakesNothingFromARevokedUser(t *testing.T) {
	t.Parallel()
	for line, change := range map[string]string{
		"SET k stolen":                     "ACL DELUSER app",
		"APPEND k stolen":                  "ACL SETUSER app -append",
		"MULTI;SET k stolen;EXEC":          "ACL SETUSER app resetkeys ~other",
		"BLMOVE list k LEFT LEFT 0":        "ACL SETUSER app -@blocking",
		"EVAL redis.call('SET','k','x') 0": "ACL SETUSER app -set",
		"PUBLISH channel stolen":           "ACL SETUSER app resetchannels",
		"SCRIPT FLUSH":                     "ACL SETUSER app -script",
		"ACL SETUSER app +@all":            "ACL SETUSER app -@admin",
		"CONFIG SET maxmemory-samples 7":   "ACL SETUSER app -config",
		"REDOUBT ADMIN transfer n3":        "ACL SETUSER app -@admin",
		"a write that stays allowed":       "",
	} {
		t.Run(line, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				nodes := formCluster(bed, 3, "--follower-writes", "forward")
				leader, follower := nodes[0], nodes[1]
				leader.awaitReply("1", "RPUSH", "list", "job")
				leader.expect("OK", "ACL", "SETUSER", "app", "on", ">pw", "~*", "&*", "+@all")
				follower.awaitReply("app default", "ACL", "USERS")
				c, err := follower.dial()
				testenv.Must(t, err)
				defer c.Close()
				testenv.Contains(t, replyText(c.Do("AUTH", "app", "pw"))+replyText(c.Do("SET", "warm", "up")), "OKOK")

				follower.lifecycle.(*nodesim.Node).Stall(200 * time.Millisecond)
				if change == "" {
					leader.expect("OK", "ACL", "SETUSER", "app", "-flushall")
					testenv.Contains(t, replyText(c.Do("SET", "k", "allowed")), "OK")
					return
				}
				leader.ask(strings.Fields(change)...)
				var reply string
				for command := range strings.SplitSeq(line, ";") {
					reply = replyText(c.Do(strings.Fields(command)...))
				}
				if !strings.Contains(reply, "NOPERM") && !strings.Contains(reply, "can't run this command") && reply != "EOF" {
					t.Errorf("the reply is %q", reply)
				}
				leader.expect("0", "EXISTS", "k")
			})
		})
	}
}
