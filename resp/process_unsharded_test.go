package resp_test

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestRehearsalOfShards(t *testing.T) {
	c := resptest.Start(t).Dial(t)
	expect(t, c, "OK", "MSET", "a", "1", "b", "2")
	expect(t, c, "OK", "CONFIG", "SET", "cluster-enforce-slots", "yes")
	expect(t, c, "OK", "MSET", "{a}1", "1", "{a}2", "2")
	expect(t, c, "-"+command.ErrCrossSlot, "EVAL", "return 1", "2", "a", "b")
	expect(t, c, "OK", "MULTI")
	expect(t, c, "QUEUED", "DEL", "a")
	expect(t, c, "QUEUED", "DEL", "b")
	expect(t, c, "-"+command.ErrCrossSlot, "EXEC")
	expect(t, c, "1", "GET", "a")
	expect(t, c, `{"cross_slot_calls":{"eval":1,"exec":1,"mset":1},"hosts_using_keys":["127.0.0.1"],"hosts_asking_for_slots":null,`+
		`"standalone_hosts":null,"http_hosts":null,"proxies":null,"unshardable":{}}`,
		"REDOUBT", "SHARDS", "CLIENTS")
}
