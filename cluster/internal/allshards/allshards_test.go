package allshards

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
)

type reply struct {
	Answer
	err error
}

// scripted has the replies of the shards "a" and "b". Each repeats its last one.
type scripted [2][]reply

func (s *scripted) RoutingTable() *slots.RoutingTable {
	all := slots.All()
	return &slots.RoutingTable{Shards: []*slots.ShardInfo{{Shard: "a", Owned: all}, {Shard: "b", Owned: all}}}
}

func (s *scripted) Search(_ context.Context, shard string, _ Call) (Answer, error) {
	left := &s[shard[0]-'a']
	r := (*left)[0]
	if len(*left) > 1 {
		*left = (*left)[1:]
	}
	return r.Answer, r.err
}

func (s *scripted) Change(ctx context.Context, shard string, c Call) (Answer, error) {
	return s.Search(ctx, shard, c)
}

func owning(ranges string) reply {
	var set slots.Set
	if err := set.UnmarshalText([]byte(ranges)); err != nil {
		panic(err)
	}
	return reply{Answer: Answer{Share: command.SearchShare{Data: []byte(ranges), Slots: set}}}
}

func refusing(text string) reply { return reply{Answer: Answer{Refusal: []byte(text)}} }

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

func TestChangeTellsHowFarItGot(t *testing.T) {
	ok, exists, differs := reply{}, refusing(command.ErrIndexExists), refusing(command.ErrIndexExists)
	differs.Differs = true
	lost, refused := reply{err: errors.New("timeout")}, reply{err: ErrNotApplied}
	for i, tc := range []struct {
		replies scripted
		want    string
	}{
		{scripted{{ok}, {ok}}, ""},
		{scripted{{exists}, {ok}}, ""},
		{scripted{{lost, exists}, {exists}}, ""},
		{scripted{{refused, exists}, {exists}}, "Index"},
		{scripted{{differs}, nil}, "Index"},
		{scripted{{refusing("OOM")}, nil}, "OOM"},
		{scripted{{refused}, nil}, "TRYAGAIN"},
		{scripted{{lost, refused}, nil}, "UNKNOWN"},
		{scripted{{ok}, {refused}}, "UNKNOWN"},
		{scripted{{ok}, {differs}}, "UNKNOWN"},
	} {
		synctest.Test(t, func(t *testing.T) {
			got := Change(t.Context(), &tc.replies, Call{Args: [][]byte{[]byte("FT.CREATE")}})
			if code, _, _ := strings.Cut(got, " "); code != tc.want {
				t.Errorf("case %d: got %q, want %s", i, got, tc.want)
			}
		})
	}
}
