package resp_test

import (
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestOtherCallersGetNoDeletionRefusedOnAFullDisk(t *testing.T) {
	b, s, dial := startMixing(t)
	showBriefRun(t, dial())
	l := openLink(t, dial())
	b.diskFull.Store(true)
	l.expectMixed(3, "DEL a, "+variedScript+"0, DEL k", "0 v -SKIPPED")
	l.expectMixed(3, "DEL a, PING, INCR n", "0 PONG -MISCONF")
	expectPipeline(t, s.Dial(t), variedScript+"0, DEL k", "v 1")
	expectPipeline(t, s.Dial(t), "MULTI, HEXPIRE h 9 FIELDS 1 f, EXEC, DEL k", "OK QUEUED -MISCONF 0")
}

func TestInvalidationFollowsTheReplyToItsWrite(t *testing.T) {
	c := resptest.Start(t).Dial(t)
	must(c.Do("HELLO", "3"))
	expect(t, c, "OK", "CLIENT", "TRACKING", "ON")
	for _, write := range []string{"RPUSH n a", "BLPOP n 0", "EVAL return(redis.call('rpush','n','a')) 0"} {
		for _, behind := range []string{
			"INCR other", "GET another", "PING", "KEYS none", "EVAL_RO return(1) 0", "CLIENT GETNAME", "NO-SUCH", "BLPOP none 0.001",
		} {
			must(c.Do("LLEN", "n"))
			sendRaw(t, c, encode(write, behind))
			if _, second, _ := receive(t, c), receive(t, c), receive(t, c); second.Kind != respclient.Push {
				t.Errorf("the reply to %s has overtaken the invalidation of %s", behind, write)
			}
		}
	}
}
