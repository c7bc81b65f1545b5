package join

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

func TestNamesStandForTheirAddresses(t *testing.T) {
	var verified string
	j := New(Config{Ask: func(_ context.Context, _, serverName string, _ ...string) (respclient.Value, error) {
		verified = serverName
		return respclient.Value{}, nil
	}})
	addrs := j.resolve(t.Context(), []string{"localhost:2", "no port"})
	_, _ = j.ask(t.Context(), otherAddr)
	if !slices.Contains(addrs, otherAddr) || !slices.Contains(addrs, "no port") || verified != "localhost" {
		t.Errorf("the addresses are %q, and TLS verifies %q", addrs, verified)
	}
	for addr, want := range map[string]string{otherAddr: "localhost:2", thirdAddr: thirdAddr} {
		if got := j.nameOf(addr); got != want {
			t.Errorf("the settings are said to name %s as %s", addr, got)
		}
	}
}

func TestWhatIsNoStatus(t *testing.T) {
	for want, c := range map[string]struct {
		reply respclient.Value
		err   error
	}{
		"ask 127.0.0.1:2: NOAUTH": {respclient.Value{Kind: '-'}, errors.New("NOAUTH")},
		"status of 127.0.0.1:2":   {respclient.Value{Kind: '$', Str: "{"}, nil},
	} {
		j := New(Config{Ask: func(context.Context, string, string, ...string) (respclient.Value, error) { return c.reply, c.err }})
		_, err := j.askStatus(t.Context(), otherAddr)
		wantError(t, err, want)
	}
}

func TestBookNamesTheOthersThatServeClients(t *testing.T) {
	s := newScene(t, given(inBook("n2", otherAddr, nil)))
	if got := New(s.cfg).peerRespAddrs(s.book().State()); !slices.Equal(got, []string{otherAddr}) {
		t.Errorf("they are %q", got)
	}
}
