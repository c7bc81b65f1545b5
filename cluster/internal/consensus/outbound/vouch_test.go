package outbound

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The leader's disk may be faster than its sender. So in these cases, all vouches come before the message with entry 5
// of term 2.
func TestWhichVouchFollowsAnEntry(t *testing.T) {
	for name, c := range map[string]struct {
		to      string
		vouches []commitPoint
		failure error    // of the message with the entry
		want    []uint64 // the commit indexes of the messages behind the entry
	}{
		"the next index":         {"f", []commitPoint{{2, 4}, {2, 5}}, nil, []uint64{5}},
		"an earlier index":       {"f", []commitPoint{{2, 5}, {2, 4}}, nil, []uint64{5}},
		"a new term":             {"f", []commitPoint{{1, 9}, {2, 5}}, nil, []uint64{5}},
		"another follower":       {"g", []commitPoint{{2, 5}}, nil, nil},
		"the entry has not left": {"f", []commitPoint{{2, 5}}, errRefused, nil},
	} {
		withLeader(t, func(t *testing.T, l *leader) {
			send := l.openPipeline(t)
			for _, v := range c.vouches {
				l.trans.Vouch(c.to, v.term, v.index)
				synctest.Wait()
			}
			req := carrying(5)
			req.Term, l.net.errors = 2, []error{c.failure}
			err := send(req)
			var got []uint64
			for _, m := range l.net.sent[1:] {
				got = append(got, m.(raft.AppendEntriesRequest).LeaderCommitIndex)
			}
			if err != c.failure || !slices.Equal(got, c.want) {
				t.Errorf("%s: the follower is told of %v, want %v: %v", name, got, c.want, err)
			}
		})
	}
}

func TestLatencyIsKnownOnlyWhileAPipelineIsOpen(t *testing.T) {
	withLeader(t, func(t *testing.T, l *leader) {
		expect := func(follower string, want time.Duration) {
			t.Helper()
			if got, open := l.trans.Latency(follower); got != want || open != (want > 0) {
				t.Errorf("%s takes %v, want %v; its pipeline is open: %t", follower, got, want, open)
			}
		}
		p := l.trans.pipelines.open(serverid.New("f", strings.Repeat("a", 32)), timedPipeline{}, l.trans.cfg.Log)
		expect("f", time.Millisecond)
		expect("g", 0)
		testenv.Must(t, p.Close())
		expect("f", 0)
	})
}
