package putback

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
)

// fakeLeader has a log that ends at 10.
type fakeLeader struct {
	unseen  func(Question) bool
	indexes []uint64 // those that successive put-backs get; 0 is a failure
	logged  []fsm.EntryKind
	held    int
}

func (l *fakeLeader) Unseen(_ context.Context, q Question) bool { return l.unseen(q) }

func (l *fakeLeader) HoldWrites(context.Context) (uint64, func(), bool) {
	l.held++
	return 10, func() { l.held-- }, true
}

func (l *fakeLeader) Submit(kind fsm.EntryKind, _ []byte) func() (uint64, error) {
	l.logged = append(l.logged, kind)
	return func() (index uint64, err error) {
		index, l.indexes = l.indexes[0], l.indexes[1:]
		if index == 0 {
			err = command.ErrLeadershipLost
		}
		return index, err
	}
}

func TestOutcomes(t *testing.T) {
	const put, tick = fsm.EntryPutBack, fsm.EntryTick
	always, never := func(Question) bool { return true }, func(Question) bool { return false }
	untilHeld := func(q Question) bool { return q.After == 0 }
	for name, c := range map[string]struct {
		leader fakeLeader
		want   command.Outcome
		logged []fsm.EntryKind
	}{
		"unseen": {fakeLeader{unseen: always, indexes: []uint64{11}}, command.Applied, []fsm.EntryKind{put}},
		"overtaken": {
			fakeLeader{unseen: always, indexes: []uint64{12, 11}}, command.Applied, []fsm.EntryKind{put, put},
		},
		"lost":      {fakeLeader{unseen: always, indexes: []uint64{0}}, command.Unknown, []fsm.EntryKind{put}},
		"seen":      {fakeLeader{unseen: never}, command.Refused, nil},
		"seen late": {fakeLeader{unseen: untilHeld}, command.Refused, []fsm.EntryKind{tick, tick, tick}},
	} {
		got := New(&c.leader, time.Second).Run(fsm.PutBack{})
		if got != c.want || !slices.Equal(c.leader.logged, c.logged) || c.leader.held != 0 {
			t.Errorf("%s: outcome %v, entries %v, %d holds", name, got, c.leader.logged, c.leader.held)
		}
	}
}
