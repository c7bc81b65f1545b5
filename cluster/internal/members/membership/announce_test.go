package membership

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/cluster/internal/members/addrbook"
	"github.com/redoubtdb/redoubt/cluster/internal/members/clones"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/transport"
)

// announced delivers another node's announcement.
func (n *node) announced(a announcement) (resp announceResponse, err error) {
	body, _ := json.Marshal(a)
	body, err = n.HandleAnnounce(transport.Identity{NodeID: a.Member.ID}, body)
	if err == nil {
		err = json.Unmarshal(body, &resp)
	}
	return resp, err
}

func TestAnnouncements(t *testing.T) {
	from := func(req Request) announcement { return announcement{Member: req.Member} }
	joining := func(req Request) announcement { return announcement{Member: req.Member, Joining: true} }
	retired := func(instance string) change { return func(n *node) { n.retired = []string{instance} } }
	known := func(id string) change { return func(n *node) { n.cfg.Book.Set(id, id) } }
	copies := func(n *node) { n.copies = true }
	const moves = "voter n2 at x; record n2 at x"
	for name, c := range map[string]struct {
		given     []change
		from      announcement
		steps     string
		addr      string // in the book afterwards
		notMember bool
	}{
		"a member moves":           {given(known("n2")), from(join("n2", at("x"))), moves, "x", false},
		"it tells a follower":      {given(follower("n3")), from(join("n2", at("x"))), "", "x", false},
		"its first address":        {given(copies), from(join("n2", at("x"))), moves, "x", false},
		"its old address":          {given(copies, known("n2")), from(join("n2")), "", "n2", false},
		"it has no record yet":     {given(unrecorded("n2")), from(join("n2")), "record n2", "n2", false},
		"nor does a follower":      {given(unrecorded("n2"), follower("n3")), from(join("n2")), "", "n2", false},
		"other data":               {given(copies, known("n2")), joining(join("n2", wiped, at("x"))), "", "n2", true},
		"a stranger":               {nil, from(join("n4")), "", "", true},
		"a follower cannot tell":   {given(follower("n3")), from(join("n4")), "", "", false},
		"nor a deposed leader":     {given(func(n *node) { n.confirmErr = io.EOF }), from(join("n4")), "", "", false},
		"its record is left":       {given(unconfigured("n2")), from(join("n2")), "", "", false},
		"its join was lost":        {nil, joining(join("n4")), "non-voter n4 at n4; record n4", "n4", false},
		"it was removed":           {given(retired("of n4")), joining(join("n4")), "", "", true},
		"before it had any record": {given(retired(unknownInstance("n4"))), joining(join("n4")), "", "", true},
	} {
		n := changed(t, c.given...)
		resp, err := n.announced(c.from)
		if addr := n.cfg.Book.Addr(c.from.Member.ID); err != nil || list(n.steps) != c.steps || addr != c.addr || resp.NotMember != c.notMember {
			t.Errorf("%s: %v, with the steps %q, the address %q and NotMember %t", name, err, n.steps, addr, resp.NotMember)
		}
	}
}

func TestBadAnnouncementsAreRefused(t *testing.T) {
	for _, body := range []string{`{"member": {"id": "n3"}}`, `{"member": {"id": "n2"}, "stamp": "x"}`} {
		if _, err := changed(t).HandleAnnounce(transport.Identity{NodeID: "n2"}, []byte(body)); err == nil {
			t.Errorf("%s is accepted from n2", body)
		}
	}
}

func TestAnnouncementBesideAnOperation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t)
		testenv.Must(t, n.Lock(t.Context()))
		if resp, err := n.announced(announcement{Member: record("n4")}); err != nil || !resp.NotMember {
			t.Errorf("a stranger waits for the lock: %v", err)
		}
		go func() {
			synctest.Wait()
			if err := n.remove(t.Context(), "n3"); err != nil {
				t.Error(err)
			}
			n.Unlock()
		}()
		if resp, err := n.announced(announcement{Member: record("n3")}); err != nil || !resp.NotMember {
			t.Errorf("it brings back a node that was removed meanwhile: %v, after the steps %q", err, n.steps)
		}
	})
}

// deniesMembership makes all peers say that this node is not a member.
func deniesMembership(n *node) {
	n.answer = func(transport.Target, []byte) ([]byte, error) { return json.Marshal(announceResponse{NotMember: true}) }
}

func TestHowANodeLearnsOfItsRemoval(t *testing.T) {
	const never = time.Duration(-1)
	sawItsRecord := func(n *node) {
		n.cfg.Book.Load("n1", addrbook.State{Nodes: map[string]addrbook.Entry{"n1": {Addr: "n1", Logged: "n1"}}})
	}
	for name, c := range map[string]struct {
		given []change
		after time.Duration
	}{
		"it is still a member": {given(func(n *node) {
			n.answer = func(transport.Target, []byte) ([]byte, error) { return []byte("{}"), nil }
		}), never},
		"the leader says so":        {given(deniesMembership), 0},
		"one on an old copy does":   {given(deniesMembership, func(n *node) { n.peersBehind = true }), never},
		"its data were replaced":    {given(callsFail(transport.ErrRetired)), 0},
		"nobody answers":            {given(callsFail(io.EOF)), never},
		"its join was interrupted":  {given(deniesMembership, unrecorded("n1")), joinTimeout},
		"its record is another's":   {given(deniesMembership, edited("n1", wiped)), joinTimeout},
		"it had a record earlier":   {given(deniesMembership, unrecorded("n1"), sawItsRecord), 0},
		"it has logged its removal": {given(deniesMembership, unrecorded("n1"), unconfigured("n1")), 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := changed(t, append(c.given, follower(""))...)
			n.cfg.Life.Go(n.Run)
			got := never
			for waited := time.Duration(0); waited <= 2*joinTimeout && got == never; waited += joinTimeout / 2 {
				time.Sleep(time.Second)
				if n.Removed() {
					got = waited
				}
				time.Sleep(joinTimeout/2 - time.Second)
			}
			n.cfg.Life.Wait()
			if lifecycle.IsClosed(n.Removal()) != n.Removed() {
				t.Errorf("%s: the channel of the removal disagrees", name)
			}
			if got != c.after || n.removals > 1 || n.failure != nil {
				t.Errorf("%s: after %v, told %d times, failed with %v", name, got, n.removals, n.failure)
			}
		})
	}
}

func TestCopyStops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t, follower(""), callsFail(transport.ErrCopy))
		n.reconcile(time.Second)
		if _, isCopy := errors.AsType[*clones.CopyError](n.failure); !isCopy {
			t.Errorf("it has failed with %v", n.failure)
		}
	})
}

func TestOnlyRefusalsAreLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for err, want := range map[error]int{io.EOF: 0, transport.ErrStarting: 0, transport.ErrRefused: 2} {
			n := changed(t, follower(""), callsFail(err))
			n.reconcile(refusalLogPeriod * 3 / 2)
			if got := strings.Count(n.log.String(), "refuses this one"); got != want {
				t.Errorf("%v is logged %d times", err, got)
			}
		}
	})
}

func TestOnlyAMemberThatAnswersEntersTheBook(t *testing.T) {
	for instance, want := range map[string]string{"of n2": "x", "another": ""} {
		r := changed(t).newReconciler()
		r.handleReply(announceResult{addr: "x", peer: transport.Identity{NodeID: "n2", Instance: instance}})
		if got := r.cfg.Book.Addr("n2"); got != want {
			t.Errorf("after an answer of the instance %q, n2 is at %q", instance, got)
		}
	}
}

func TestAnnouncementsInFlightAreLimited(t *testing.T) {
	n := changed(t)
	r := n.newReconciler()
	for i := range 2 * announcementsMax {
		r.announce(fmt.Sprint(i))
	}
	if len(n.sent) != announcementsMax {
		t.Errorf("%d were sent", len(n.sent))
	}
}

func TestWhenANodeAnnouncesItself(t *testing.T) {
	const all = "announce n2; announce n3"
	outdated := edited("n1", func(m *fsm.Member) { m.RespAddr = "old" })
	notified := func(n *node) { _, _ = n.HandleRemoved(transport.Identity{}, nil) }
	lostContact := func(n *node) { n.raft.lastContact = time.Time{} }
	cloned := func(n *node) {
		n.cfg.Book.Load("n1", addrbook.State{Nodes: map[string]addrbook.Entry{
			"n2": {Addr: "n2", Logged: "n2"}, "n3": {Addr: "clone", Logged: "n3"},
		}})
	}
	for name, c := range map[string]struct {
		before change // the role in which the process has been so far, if any
		given  []change
		lasts  time.Duration
		sent   string
	}{
		"all is well":                 {nil, given(follower("n2")), time.Minute, ""},
		"its record is outdated":      {nil, given(follower("n2"), outdated), 0, "announce n2"},
		"it is about to lead":         {nil, given(follower("n1"), outdated), 0, ""},
		"it starts without a leader":  {nil, given(follower("")), leaderlessTimeout / 3, all},
		"it asks again":               {nil, given(follower("")), leaderlessTimeout / 2, all + "; " + all},
		"it has just lost its leader": {follower("n2"), given(follower("")), leaderlessTimeout, ""},
		"it has just stepped down":    {func(*node) {}, given(follower("")), leaderlessTimeout, ""},
		"it has lost it for long":     {follower("n2"), given(follower("")), leaderlessTimeout + reconcilePeriod, all},
		"and its record is outdated":  {follower("n2"), given(follower(""), outdated), 0, all},
		"its leader is silent":        {nil, given(follower("n2"), lostContact), 0, all},
		"it has just been elected":    {nil, given(follower("n1"), lostContact, func(n *node) { n.raft.Role++ }), 0, ""},
		"it is told of its removal":   {nil, given(follower("n2"), notified), time.Minute, all},
		"it was told before it began": {nil, given(follower("n2"), func(n *node) {
			servers := n.raft.Servers
			n.raft.Servers = nil
			notified(n)
			n.raft.Servers = servers
		}), 0, ""},
		"a clone has left its address": {nil, given(follower("n2"), cloned, callsFail(io.EOF)), time.Second, "announce n3; announce n3"},
		"it has left it at the leader": {nil, given(cloned, callsFail(io.EOF)), time.Second, "announce n3; announce n3"},
		"all is well at the leader":    {nil, nil, time.Minute, ""},
		"a member has moved":           {nil, given(follower(""), edited("n2", at("x"))), 0, "announce n2; announce x; announce n3"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := changed(t)
			r := n.newReconciler()
			if c.before != nil {
				c.before(n)
				r.step()
			}
			for _, change := range c.given {
				change(n)
			}
			for waited := time.Duration(0); waited <= c.lasts; waited += reconcilePeriod {
				r.step()
				r.await(time.After(reconcilePeriod))
			}
			if list(n.sent) != c.sent {
				t.Errorf("%s: it has sent %q", name, list(n.sent))
			}
		})
	}
}

// An answer that is under way may be from before the removal.
func TestRemovalNoticeNeedsFreshAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := changed(t, follower("n2"))
		r := n.newReconciler()
		r.announce("n2")
		n.removalHint.Store(true)
		for range 3 {
			r.step()
			r.await(time.After(reconcilePeriod))
		}
		if got := list(n.sent); got != "announce n2; announce n3; announce n2; announce n3" {
			t.Errorf("it has sent %q", got)
		}
	})
}

func TestServerWithoutARecordIsAMember(t *testing.T) {
	if changed(t, unrecorded("n2")).confirmNotMember(record("n2")) {
		t.Error("the leader denies it")
	}
}
