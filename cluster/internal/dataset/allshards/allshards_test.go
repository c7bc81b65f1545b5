package allshards

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
)

type reply struct {
	Answer
	err error
}

// scripted has the replies of the shards "a" and "b". Each repeats its last one.
type scripted [2][]reply

func (s *scripted) RoutingTable() *slots.RoutingTable {
	all := slots.All()
	return &slots.RoutingTable{Cluster: "a", Self: "a", Shards: []*slots.ShardInfo{{Shard: "a", Owned: all}, {Shard: "b", Owned: all}}}
}

func (s *scripted) Search(_ context.Context, shard string, _ Query) (Answer, error) {
	left := &s[shard[0]-'a']
	r := (*left)[0]
	if len(*left) > 1 {
		*left = (*left)[1:]
	}
	return r.Answer, r.err
}

func (s *scripted) Notify(context.Context, string, Notice) {}
func (s *scripted) Incoming() *Room                        { return nil }

// Change passes a check, unless the shard's next reply is that it is down.
func (s *scripted) Change(ctx context.Context, shard string, c Call) (Answer, error) {
	if next := s[shard[0]-'a'][0]; len(c.Args) == 0 && next.err != errDown {
		return Answer{}, nil
	}
	return s.Search(ctx, shard, Query{})
}

var errDown = errors.New("no leader")

func (s *scripted) Order(ctx context.Context, _ string, c Call) (Answer, error) {
	return NewDefiner(s).Order(ctx, c), nil
}

func (*scripted) Catalog(context.Context, string) (Catalog, error) { return nil, errDown }
func (*scripted) Apply(int, ...[][]byte) (string, error)           { return "", errDown }

func owning(ranges string) reply {
	var set slots.Set
	if err := set.UnmarshalText([]byte(ranges)); err != nil {
		panic(err)
	}
	return reply{Answer: Answer{Share: command.SearchShare{Data: []byte(ranges), Slots: set}}}
}

func refused(text string) reply { return reply{Answer: refusing(text)} }

func TestSearchTakesEachSlotOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &scripted{ // an overlap, a gap, a failure, and then the whole
			{owning("0-99"), owning("0-49"), {err: errors.New("no leader")}, owning("0-49")},
			{owning("50-16383"), owning("100-16383"), owning("50-16383")},
		}
		shares, refusal := Search(t.Context(), s, nil)
		if refusal != "" || len(shares) != 2 || string(shares[0].Data)+" "+string(shares[1].Data) != "0-49 50-16383" {
			t.Errorf("got %d shares, %q", len(shares), refusal)
		}
		if _, refusal := Search(t.Context(), &scripted{{owning("0-9")}, {owning("11-16383")}}, nil); !strings.HasPrefix(
			refusal, "TRYAGAIN") {
			t.Errorf("a missing slot: %q", refusal)
		}
	})
}

func TestSearchTellsNothingButALackOfPermission(t *testing.T) {
	for _, other := range []reply{refused("ERR secret"), {err: errDown}, owning("0-16383")} {
		if _, refusal := Search(t.Context(), &scripted{{other}, {refused("NOPERM")}}, nil); refusal != "NOPERM" {
			t.Errorf("got %q", refusal)
		}
	}
}

func TestSearchWaitsForAChangeThatIsUnderWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defined := func(ranges string, digest uint64) reply {
			r := owning(ranges)
			r.Share.Definition = digest
			return r
		}
		s := &scripted{{defined("0-9", 3)}, {defined("10-16383", 1), defined("10-16383", 3)}}
		if shares, _ := Search(t.Context(), s, nil); len(shares) != 2 || shares[1].Definition != 3 {
			t.Errorf("got %+v", shares)
		}
		if shares, _ := Search(t.Context(), &scripted{{defined("0-9", 3)}, {defined("10-16383", 1)}}, nil); len(shares) != 2 {
			t.Error("a lasting difference is not left to the merge")
		}
	})
}

// endless are shards whose searches run until their client is gone. They note each presence that they see.
type endless struct {
	scripted
	running [2]Running
	seen    [2]atomic.Uint32
	ended   sync.WaitGroup
}

func (e *endless) Search(ctx context.Context, shard string, q Query) (Answer, error) {
	i := shard[0] - 'a'
	e.ended.Go(func() {
		e.running[i].Run(context.Background(), q, func(ctx context.Context, _ [][]byte) (_ command.SearchShare, _ string, _ error) {
			who := caller.FromContext(ctx)
			for who.Restricted && who.Readable[0] == "\xff*" && e.seen[i].Load() != uint32(caller.Gone) {
				time.Sleep(time.Millisecond)
				e.seen[i].Store(uint32(who.Presence(ctx)))
			}
			return
		})
	})
	<-ctx.Done()
	return Answer{}, ctx.Err()
}

func (e *endless) Notify(_ context.Context, shard string, n Notice) {
	e.running[shard[0]-'a'].Notice(n)
}

func TestShardsLearnOfTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var presence atomic.Uint32
		shards := new(endless)
		ctx, cancel := context.WithCancel(caller.NewContext(t.Context(), caller.Caller{
			Restricted: true, Readable: []string{"\xff*"},
			Probe: func() caller.Presence { return caller.Presence(presence.Load()) },
		}))
		go Search(ctx, shards, nil)
		want := func(p caller.Presence) {
			time.Sleep(time.Second)
			if a, b := shards.seen[0].Load(), shards.seen[1].Load(); a != uint32(p) || b != a {
				t.Errorf("the shards see %d and %d, want %d", a, b, p)
			}
		}
		want(caller.Present)
		presence.Store(uint32(caller.Silent))
		want(caller.Silent)
		cancel()
		want(caller.Gone)
		shards.ended.Wait()
	})
}

func TestChangeTellsHowFarItGot(t *testing.T) {
	ok, exists, differs := reply{}, refused(command.ErrIndexExists), refused(command.ErrIndexExists)
	differs.Differs = true
	lost, down, same := reply{err: errors.New("timeout")}, reply{err: errDown}, reply{Answer: Answer{Unchanged: true}}
	for i, tc := range []struct {
		replies scripted
		want    string
	}{
		{scripted{{ok}, {ok}}, ""},
		{scripted{{exists}, {ok}}, ""},
		{scripted{{exists}, {same}}, "Index"},
		{scripted{{lost, exists}, {exists}}, ""},
		{scripted{{down, exists}, {exists}}, "Index"},
		{scripted{{differs}, {ok}}, "Index"},
		{scripted{{refused("OOM")}, {ok}}, "OOM"},
		{scripted{{down}, {ok}}, "TRYAGAIN"},
		{scripted{{ok}, {down}}, "TRYAGAIN"},
		{scripted{{lost, down}, {ok}}, "UNKNOWN"},
		{scripted{{lost, refused("OOM")}, {ok}}, "UNKNOWN"},
		{scripted{{ok}, {lost}}, "UNKNOWN"},
		{scripted{{ok}, {differs}}, "UNKNOWN"},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := NewDefiner(&tc.replies).Submit(t.Context(), Call{Args: call("FT.CREATE")})
			if code, _, _ := strings.Cut(got, " "); code != tc.want {
				t.Errorf("case %d: got %q, want %s", i, got, tc.want)
			}
		})
	}
}
