package importer

import (
	"context"
	"encoding/json"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// loneLeader is a backend that the tools recognize as the leader of a cluster.
type loneLeader struct {
	resp.Backend
	addr       string
	loseMarker atomic.Bool // deletes the marker before the next write
}

func (b *loneLeader) Propose(ps ...*command.Proposal) {
	if b.loseMarker.Swap(false) {
		del := command.NewProposal(command.Discard)
		del.AddCall(0, argsOf("DEL", markerKey))
		b.Backend.Propose(del)
	}
	b.Backend.Propose(ps...)
}

func (b *loneLeader) ClusterStatus(context.Context, bool) ([]byte, error) {
	return json.Marshal(cluster.ClusterStatus{LeaderID: "n", Members: []cluster.MemberStatus{leaderAt(b.addr)}})
}

// markerTest is a cluster in which a relay has claimed the marker.
type markerTest struct {
	*testing.T
	backend *loneLeader
	admin   *clusterclient.Admin
	conn    *respclient.Conn
	relay   *marker
}

func newMarkerTest(t *testing.T) *markerTest {
	b := new(loneLeader)
	s := resptest.StartWith(t, func(o *resp.Options) { b.Backend, b.addr, o.Backend = o.Backend, o.Config.String("resp-addr"), b })
	mt := &markerTest{T: t, backend: b, admin: &clusterclient.Admin{Addr: s.Addr}, conn: s.Dial(t)}
	mt.relay = mt.newMarker()
	testenv.Must(t, mt.relay.claim(func(error) {}))
	t.Cleanup(mt.relay.unwatch)
	return mt
}

func (t *markerTest) newMarker() *marker {
	m := newMarker(t.Context(), new(*t.admin), terminal.Discard(), "source:1")
	t.Cleanup(m.close)
	return m
}

func (t *markerTest) do(words ...string) respclient.Value {
	v, err := t.conn.Do(words...)
	testenv.Must(t, err)
	return v
}

// request runs f, which makes a request, and returns once that is in the marker.
func (t *markerTest) request(f func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	testenv.Eventually(t, "the request is made", func() bool { return len(result) > 0 || t.do("HEXISTS", markerKey, "request").Int == 1 })
	return result
}

func shorten(t *testing.T, timeout *time.Duration) {
	was := *timeout
	*timeout = 300 * time.Millisecond
	t.Cleanup(func() { *timeout = was })
}

func TestStopRemovesOnlyTheDataOfAKilledRelay(t *testing.T) {
	shorten(t, &silenceTimeout)
	for _, killed := range []bool{true, false} {
		mt := newMarkerTest(t)
		mt.do("SET", "k", "v")
		mt.relay.unwatch()
		im := &importer{Admin: mt.admin, ui: terminal.Discard()}
		if !killed { // The relay cuts over and ends, just as the request arrives.
			mt.backend.loseMarker.Store(true)
		}
		_, err := im.stopRelay(t.Context())
		if kept := mt.do("EXISTS", "k").Int == 1; kept == killed || (err == nil) != killed {
			t.Errorf("killed: %v; the data was kept: %v; %v", killed, kept, err)
		}
	}
}

func TestCutOverNeedsItsRequester(t *testing.T) {
	mt := newMarkerTest(t)
	requester := mt.newMarker()
	result := mt.request(func() error { return requester.request(requestCutOver, cutOverTerms{time.Second, true, true}) })
	<-mt.relay.cutOvers
	if pause, err := mt.relay.confirmCutOver(t.Context()); pause != (cutOverTerms{time.Second, true, true}) || err != nil {
		t.Errorf("while the requester waits: %v, %v", pause, err)
	}
	testenv.Must(t, errors.Join(mt.relay.answer("", nil), <-result))

	shorten(t, &requesterTimeout)
	mt.do("HSET", markerKey, "request", "interrupted "+requestCutOver+" 1")
	<-mt.relay.cutOvers
	if _, err := mt.relay.confirmCutOver(t.Context()); !errors.Is(err, errWithdrawn) {
		t.Errorf("after the requester has ended: %v", err)
	}
}

func TestCutOverSucceedsOnlyIfTheSourceIsFenced(t *testing.T) {
	for _, fenced := range []bool{true, false} {
		mt := newMarkerTest(t)
		requester := mt.newMarker()
		result := mt.request(func() error { return requester.request(requestCutOver, cutOverTerms{time.Second, true, true}) })
		<-mt.relay.cutOvers
		testenv.Must(t, mt.relay.release("", fenced, nil))
		if err := <-result; (err == nil) != fenced || mt.do("EXISTS", markerKey).Int != 0 {
			t.Errorf("fenced: %v; the requester got %v, and the marker is %v", fenced, err, mt.do("HGETALL", markerKey).Fields())
		}
	}
}
