package migration

import (
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The source is small when the relay begins, so no estimate can foresee the eviction.
func TestRelayCutsOverAfterEvictionsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	source, to := startSource(t), startShards(t)
	ask(t, to, "CONFIG SET maxmemory 4mb maxmemory-policy allkeys-lru")
	ask(t, source, "SET k v")
	relay := startRelay(t, source, to)
	for _, suffix := range "123456" {
		ask(t, source, "SETRANGE {k}"+string(suffix)+" 1000000 v")
	}
	testcluster.Await(t, "the cluster evicts keys", func() bool {
		return respclient.ParseInfo(ask(t, to, "INFO stats").Text())["evicted_keys"] != "0"
	})

	cutOver := []string{"import", source, "--addr", to, "--cut-over", "--max-pause", "1m"}
	output := operator.FailedImport(t, cutOver[1:]...)
	testenv.Contains(t, output, "has evicted", "--lose-evicted-keys")
	wantReply(t, source, "SET k later", "OK")

	testenv.Contains(t, operator.MustRun(t, append(cutOver, "--lose-evicted-keys")...), "takes writes now")
	if code := relay.Wait().Code; code != 0 {
		t.Errorf("the relay has exited with status %d", code)
	}
	expectFenced(t, source)
}

func expectFenced(t *testing.T, source string) {
	t.Helper()
	testenv.Contains(t, talk.MustDo(t, talk.Dial(t, source), "SET", "late", "1").Str, "NOREPLICAS")
}

func TestRelayLeavesSentinelsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	source, _, sentinel := startWatchedRedis(t)
	to := startShards(t)
	ask(t, source, "SET k v")
	cutOver := []string{"import", source, "--addr", to, "--cut-over", "--max-pause", "1m"}
	operator.MustFail(t, "--leave-sentinels", cutOver...)
	wantReply(t, to, "DBSIZE", "0")
	wantReply(t, source, "SET k later", "OK")

	operator.MustRun(t, append(cutOver, "--leave-sentinels")...)
	wantReply(t, to, "GET k", "later")
	expectFenced(t, source)
	if now := masterOf(t, sentinel); now != source {
		t.Errorf("the Sentinel names %s", now)
	}
}

// A source that hides its subscribers may have Sentinels, whose clients a cut-over would leave without a master.
func TestCutOverLeavesUncountedSentinelsOnlyOnRequest(t *testing.T) {
	t.Parallel()
	eachWay(t, func(t *testing.T, to string, _ bool) {
		source, _, sentinel := startWatchedRedis(t)
		ask(t, source, "SET k v", "ACL SETUSER default -pubsub")
		cutOver := []string{"import", source, "--addr", to, "--cut-over", "--max-pause", "1m"}
		operator.MustFail(t, "--leave-sentinels", cutOver...)
		wantReply(t, source, "SET k later", "OK")

		operator.MustRun(t, append(cutOver, "--leave-sentinels")...)
		wantReply(t, to, "GET k", "later")
		if now := masterOf(t, sentinel); now != source {
			t.Errorf("the Sentinel names %s", now)
		}
	})
}
