package relay

import (
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func TestCancellationNamesTheUserOfItsLogin(t *testing.T) {
	for login, want := range map[string]string{
		"":                   "",
		string(resetCommand): "",
		string(respclient.AppendCommand(nil, "AUTH", "u", "p")): "u",
	} {
		if got := (Cancellation{Login: login}).User(); got != want {
			t.Errorf("%q logs in as %q, want %q", login, got, want)
		}
	}
}

// A proxy that is stopping waits for these cancellations, because their elements would be lost.
func TestOnlyCancellationsOfPopsCountAsPops(t *testing.T) {
	var f Cancellations
	here := scope{shard: new(Shard)}
	f.raise(here)
	f.order(nil, here, Cancellation{})
	f.order(nil, here, Cancellation{Pops: true})
	if got := f.Pops(); got != 1 {
		t.Errorf("%d cancellations have pops, want 1", got)
	}
}

// A login that is counted again would pass for a newer password, and the proxy's own login only repeats an old one.
func TestEachLoginOfAnApplicationIsRememberedOnce(t *testing.T) {
	for own, want := range map[bool]uint64{false: 1, true: 0} {
		now, shared := time.Unix(1e9, 0), newShared()
		s := greetedSession(shared, new(Shard), new(recorder), Client{Own: own})
		for _, exchange := range [][2]string{{"AUTH u p", "+OK"}, {"GET k", ":1"}, {"RESET", "+RESET"}} {
			s.FromClient(now, []byte(exchange[0]+"\r\n"))
			s.FromNode(now, encodeReplies(exchange[1]))
		}
		f := &shared.Cancellations
		if got := f.NewestLogin("u").Number; got != want || f.loggedIn != want {
			t.Errorf("own connection %t: the login has the number %d of %d, want %d", own, got, f.loggedIn, want)
		}
	}
}
