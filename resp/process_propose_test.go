package resp_test

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp"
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

// wrappingBackend passes replies through a receiver of its own, which is no pipelined.Observer.
type wrappingBackend struct{ resp.Backend }

func (b wrappingBackend) Propose(ps ...*command.Proposal) {
	type askingReply interface {
		command.Reply
		command.Asker
	}
	for _, p := range ps {
		if reply, ok := p.Reply.(askingReply); ok {
			p.Reply = struct{ askingReply }{reply}
		}
	}
	b.Backend.Propose(ps...)
}

func TestScriptIsStoppedAtABackendThatAnnouncesNoItems(t *testing.T) {
	const asks = "EVAL redis.call('incr','n')return(redis.call('pub'..'sub','numsub',ARGV[1]..'x')) 0 "
	_, dial := startStandalone(t, func(b resp.Backend) resp.Backend { return wrappingBackend{b} })
	expectPipeline(t, dial(), asks+"a, INCR n, GET n, "+asks+"b, INCR n", "[ax 0] 2 2 [bx 0] 4")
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
