package route

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// answered returns subrequests that have these replies. An empty one was sent elsewhere.
func answered(replies ...string) (subrequests []*subrequest) {
	for i, reply := range replies {
		e := &subrequest{id: fmt.Sprint(i), ended: true}
		if reply != "" {
			e.reply = relay.Reply(reply)
		}
		subrequests = append(subrequests, e)
	}
	return subrequests
}

func TestMerging(t *testing.T) {
	const one, two, null, null3 = ":1\r\n", ":2\r\n", "$-1\r\n", "_\r\n"
	for name, c := range map[string]struct {
		merge   merger
		replies []string
		want    string
	}{
		"a sum":                  {sum, []string{one, two, two}, ":5\r\n"},
		"the most":               {most, []string{one, two, one}, two},
		"the least":              {least, []string{two, one, two}, one},
		"within arrays":          {sum, []string{list(bulk("a"), one), list(bulk("a"), one)}, list(bulk("a"), two)},
		"arrays of other shapes": {sum, []string{list(one), list(one, one)}, list(one)},
		"a status first":         {sum, []string{ok, one}, ok},
		"a status last":          {sum, []string{one, "+7\r\n"}, one},
		"only statuses":          {sum, []string{ok, ok}, ok},
		"joined arrays":          {concatenate, []string{list(one), list(), list(two, one)}, list(one, two, one)},
		"no key":                 {anyKey, []string{null, null}, null},
		"one key":                {anyKey, []string{null, bulk("k"), null}, bulk("k")},
		"one key in RESP3":       {anyKey, []string{null3, bulk("k"), null3}, bulk("k")},
	} {
		for range 20 { // A key is chosen at random.
			if got := string(c.merge(answered(c.replies...))); got != c.want {
				t.Fatalf("%s: got %q, want %q", name, got, c.want)
			}
		}
	}
}

// A library may send a refused write again, so no part of it may have run.
func TestOutcomeOfAWriteTellsTheTruth(t *testing.T) {
	const applied, refused, unknown, misrouted = ":1\r\n", "-TRYAGAIN no\r\n", "-UNKNOWN maybe\r\n", ""
	fates := []string{applied, refused, unknown, misrouted}
	for i := range 4 * 4 * 4 {
		parts := []string{fates[i%4], fates[i/4%4], fates[i/16]}
		count := map[string]int{}
		for _, fate := range parts {
			count[fate]++
		}
		var truthful bool
		switch reply := outcomeOfWrite(answered(parts...), sum); {
		case count[applied] == len(parts):
			truthful = string(reply) == ":3\r\n"
		case count[refused]+count[misrouted] == len(parts):
			truthful = reply.HasCode("TRYAGAIN") || reply.HasCode("CLUSTERDOWN")
		default:
			text := reply.Text()
			truthful = reply.HasCode("UNKNOWN") && strings.Count(text, "at shard") == len(parts)-count[applied] &&
				!strings.Contains(text, "TRYAGAIN") && !strings.Contains(text, "CLUSTERDOWN")
		}
		if !truthful {
			t.Errorf("the parts %q are answered with %q", parts, outcomeOfWrite(answered(parts...), sum))
		}
	}
}

func TestErrorOfManyPartsStaysShort(t *testing.T) {
	parts := answered(ok)
	for i := range 4 * failuresNamedMax {
		parts = append(parts, answered(fmt.Sprintf("-ERR number %d.\r\n", i/2))...)
	}
	text := outcomeOfWrite(parts, first).Text()
	if strings.Count(text, "at shard") != failuresNamedMax || strings.Count(text, "number 0.") != 1 {
		t.Errorf("got %q", text)
	}
}
