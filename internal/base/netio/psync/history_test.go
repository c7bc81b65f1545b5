package psync

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func TestContinuedBy(t *testing.T) {
	const forked = "master_replid:new master_replid2:old "
	for fields, want := range map[string]bool{
		"master_replid:old master_repl_offset:100":                           true,
		"run_id:old master_repl_offset:200":                                  true,
		"master_replid:old master_repl_offset:99":                            false,
		"master_replid:new master_repl_offset:200":                           false,
		forked + "second_repl_offset:101 repl_backlog_first_byte_offset:101": true,  // the latest snapshot
		forked + "second_repl_offset:100 repl_backlog_first_byte_offset:100": false, // an older one
		forked + "second_repl_offset:90 repl_backlog_first_byte_offset:0":    false,
		forked + "second_repl_offset:90 repl_backlog_first_byte_offset:1":    true, // a failover
	} {
		info := respclient.ParseInfo(strings.ReplaceAll(fields, " ", "\r\n"))
		if got := (Position{"old", 100}).ContinuedBy(info); got != want {
			t.Errorf("%s: %t", fields, got)
		}
	}
}
