package auth

import (
	"fmt"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
)

func second(n int) time.Time { return time.Unix(int64(1000+n), 0) }

func TestLedgerKeepsTheLatestUseOfEachHost(t *testing.T) {
	l := NewLedger(second(0))
	use := func(addr string, at int, open bool) Use {
		return Use{User: "app", Hash: "ab", Addr: addr, At: second(at), Open: open}
	}
	l.Add(use("10.0.0.1:1", 1, false))
	l.Add(use("10.0.0.2:1", 2, false))
	l.Add(use("10.0.0.1:2", 4, false))
	l.Add(use("10.0.0.1:3", 3, false))
	clients := func(current ...Use) []loginuse.Client {
		return l.Report(acl.NewUsers(), "app", current, second(10)).Passwords[0].Clients
	}
	first := loginuse.Client{Addr: "10.0.0.1:2", AgeMillis: 6000}
	if got := clients(use("10.0.0.2:2", 10, true)); !reflect.DeepEqual(got, []loginuse.Client{{Addr: "10.0.0.2:2", Open: true}, first}) {
		t.Errorf("with an open connection: %+v", got)
	}
	if got := clients(); !reflect.DeepEqual(got, []loginuse.Client{first, {Addr: "10.0.0.2:1", AgeMillis: 8000}}) {
		t.Errorf("a report has changed the ledger: %+v", got)
	}
}

func TestLedgerAdmitsWhatItForgets(t *testing.T) {
	l := NewLedger(second(0))
	for i := range ledgerPasswordsMax + 1 {
		l.Add(Use{User: "app", Hash: strconv.Itoa(i), At: second(5 + i)})
	}
	for i := range ledgerHostsMax + 1 {
		l.Add(Use{User: "app", Hash: "1", Addr: fmt.Sprintf("10.0.0.%d:1", i), At: second(1500 + i)})
	}
	r := l.Report(acl.NewUsers(), "app", nil, second(2000))
	if len(r.Passwords) != ledgerPasswordsMax || r.SpanMillis != 1995_000 {
		t.Errorf("%d passwords, over %d ms", len(r.Passwords), r.SpanMillis)
	}
	if p := r.Passwords[0]; p.Hash != "1" || !p.More || len(p.Clients) != ledgerHostsMax || p.Clients[0].Addr != "10.0.0.32:1" {
		t.Errorf("too many hosts: %+v", p)
	}
}

func TestUseBehindAProxy(t *testing.T) {
	for stated, want := range map[string]string{
		"10.0.0.9:77": "10.0.0.9:77", "127.0.0.1:77": "10.0.0.1:77", "[::1]:77": "10.0.0.1:77",
		"local": "10.0.0.1", "": "10.0.0.1", "[fe80::1%\x1b]:77": "[fe80::1]:77",
	} {
		if u := (Use{}).Via("10.0.0.1:5", stated); u.Addr != want || u.Proxy != "10.0.0.1" {
			t.Errorf("%q: %+v", stated, u)
		}
	}
}
