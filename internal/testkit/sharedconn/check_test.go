package sharedconn

import (
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// These are the names of the first two calls of connection 0.
const first, second = "000.0000", "000.0001"

func bulk(text string) respclient.Value { return respclient.Value{Kind: respclient.Bulk, Str: text} }

func array(elems ...respclient.Value) respclient.Value {
	return respclient.Value{Kind: respclient.Array, Elems: elems}
}

func answered(k kind, reply respclient.Value) call {
	return call{kind: k, outcome: outcomeOf(reply), reply: reply}
}

func wrote(k kind, length int) call {
	return answered(k, respclient.Value{Kind: respclient.Int, Int: int64(length * nameBytes)})
}

func failed(text string) call {
	return answered(plainWrite, respclient.Value{Kind: respclient.Error, Str: text})
}

func got(journal string) call { return answered(plainRead, bulk(journal)) }

func scanned(cursor string, found ...respclient.Value) call {
	return answered(scan, array(bulk(cursor), array(found...)))
}

// elsewhere moves a call to connection 1. All replies come at time 1.
func elsewhere(c call, sent int64) call {
	c.conn = 1
	c.sent = sent
	return c
}

func TestCheck(t *testing.T) {
	const meanwhile, afterwards = 0, 2
	write, script, unknown := wrote(plainWrite, 1), wrote(writingScript, 1), failed("UNKNOWN")
	plain := func(names ...string) journal { return journal{names: names} }
	compound := func(names ...string) journal { return journal{names: names, stream: names} }
	xread := answered(streamRead, array(array(bulk("stream"), array(array(bulk("1-0"), array(bulk("name"), bulk(second)))))))
	for name, tc := range map[string]struct {
		calls   []call
		journal journal
		want    string
	}{
		"all in order":                {[]call{write, wrote(plainWrite, 2), got(first + second)}, plain(first, second), ""},
		"an unknown write is dropped": {[]call{unknown, write}, plain(second), ""},
		"an unknown write runs late":  {[]call{unknown, got("")}, plain(first), ""},
		"a concurrent read":           {[]call{write, elsewhere(got(""), meanwhile)}, plain(first), ""},
		"an unfinished SCAN":          {[]call{script, scanned("7")}, compound(first), ""},

		"swapped":               {[]call{wrote(plainWrite, 2), write}, plain(second, first), "reordered writes"},
		"unknown and overtaken": {[]call{unknown, write}, plain(second, first), "reordered writes"},
		"doubled":               {[]call{unknown}, plain(first, first), "applied twice"},
		"lost":                  {[]call{write}, plain(), "a lost write"},
		"never sent":            {nil, plain(first), "a foreign write"},
		"refused":               {[]call{failed("CLUSTERDOWN")}, plain(first), "applied though refused"},
		"not applied":           {[]call{failed("NOTAPPLIED")}, plain(first), "applied though refused"},
		"aborted":               {[]call{{kind: abortedTransaction}}, plain(first), "applied though refused"},
		"torn":                  {[]call{script}, plain(first), "applied in part"},
		"misplaced":             {[]call{write}, journal{database: 2, names: []string{first}}, "the wrong database"},
		"another length":        {[]call{wrote(plainWrite, 2)}, plain(first), "a wrong reply"},
		"another call's reply":  {[]call{answered(ping, bulk(second))}, plain(), "a wrong reply"},

		"GET misses its own write":   {[]call{write, got("")}, plain(first), "a stale read"},
		"GET misses another's write": {[]call{write, elsewhere(got(""), afterwards)}, plain(first), "a stale read"},
		"GET goes back":              {[]call{unknown, got(first), got("")}, plain(first), "a stale read"},
		"SCAN misses a key":          {[]call{script, scanned("0")}, compound(first), "a stale read"},
		"GET runs late":              {[]call{got(second), unknown}, plain(second), "a read of a later write"},
		"XREAD runs late":            {[]call{xread, script}, compound(second), "a read of a later write"},
		"SCAN runs late":             {[]call{scanned("7", bulk("k:"+second)), script}, compound(second), "a read of a later write"},
		"GET sees a dropped write":   {[]call{unknown, got(first)}, plain(), "an impossible read"},
		"GET sees a gap":             {[]call{unknown, unknown, got(second)}, plain(first, second), "an impossible read"},
	} {
		var h history
		for serial, c := range tc.calls {
			c.serial = serial
			c.answered = 1
			h.calls = append(h.calls, &c)
		}
		found := h.check([]journal{tc.journal})
		unwanted := func(v string) bool { return !strings.HasPrefix(v, tc.want+":") }
		if slices.ContainsFunc(found, unwanted) || (len(found) == 0) != (tc.want == "") {
			t.Errorf("%s: got %q, want %q", name, found, tc.want)
		}
	}
}
