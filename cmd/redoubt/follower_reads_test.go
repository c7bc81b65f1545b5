package main

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

//test:core
func TestFormerLeaderServesNoDataButCanBeRescued(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 2)
		alone := nodes[0]
		alone.expect("OK", "SET", "session", "valid")
		alone.expect("OK", "FT.CREATE", "index", "SCHEMA", "role", "TAG")
		alone.expect("OK", "ACL", "SETUSER", "reader", "on", ">pw", "~*", "+@read", "+info", "+select", "+cluster|slots")
		nodes[1].expect("valid", "GET", "session")
		nodes[1].Kill()
		alone.await("it no longer leads", func() bool { return infoField(alone, "role") == "slave" })

		for _, read := range []string{
			"GET session", "SCAN 0", "DBSIZE", "DUMP session", "EVAL return(redis.call('get','session')) 0",
			"XREAD BLOCK 1 STREAMS s 0", "FT.SEARCH index *", "FUNCTION DUMP",
		} {
			if got := alone.ask(strings.Fields(read)...); !strings.Contains(got, "MASTERDOWN") {
				t.Errorf("%s: %q", read, got)
			}
		}
		alone.expect("PONG", "PING")

		if _, errs, status := alone.run("usage"); status != 1 || !strings.Contains(errs, "--allow-stale") {
			t.Errorf("usage without a flag ends with %d: %s", status, errs)
		}
		out, errs, status := alone.run("usage", "--allow-stale")
		if status != 0 {
			t.Errorf("usage ends with %d", status)
		}
		testenv.Contains(t, out+errs, "in 1 key", "may be outdated")
		_, errs, _ = alone.run("usage", "--user", "reader", "--password", "pw")
		testenv.Contains(t, errs, "only a user with +redoubt|consistency")

		alone.expect("OK", "CONFIG", "SET", "replica-serve-stale-data", "yes")
		alone.expect("valid", "GET", "session")
	})
}

//test:core
func TestReadAtAFollowerOutlastsAnElection(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		nodes := formCluster(bed, 3, "--raft-profile", "wan")
		nodes[0].expect("OK", "SET", "k", "v")
		nodes[0].Kill()
		nodes[1].expect("v", "GET", "k")
	})
}
