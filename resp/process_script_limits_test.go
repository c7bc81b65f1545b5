package resp_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/resp/resptest"
)

func TestScriptLimitOnCallsOfTheNode(t *testing.T) {
	c := resptest.Start(t).Dial(t)
	const script = `redis.call('incr', 'n') for i = 1, ARGV[1] do redis.call('info', 'section' .. i) end
		return redis.call('incr', 'n')`
	if got := rendered(t, c, "EVAL", script+" -- another", "0", "65"); !strings.Contains(got, "64 different calls") {
		t.Error(got)
	}
	expect(t, c, "2", "EVAL", script, "0", "64")
}

func TestScriptLimitOnCountedChannels(t *testing.T) {
	s := resptest.Start(t)
	c, subscriber := s.Dial(t), s.Dial(t)
	for i := range 65 {
		elems(t, subscriber, "SUBSCRIBE", "ch:"+strconv.Itoa(i+1))
	}
	sum := func(channels int, count string) string {
		return "redis.call('incr', 'n') local sum = 0 for i = 1, " + strconv.Itoa(channels) +
			" do sum = sum + " + count + " end return sum"
	}
	const numSub, publish = "redis.call('pubsub', 'numsub', 'ch:' .. i)[2]", "redis.call('publish', 'ch:' .. i, 'm')"
	expect(t, c, "65", "EVAL", sum(1000, numSub), "0")

	elems(t, subscriber, "SUBSCRIBE", strings.Repeat("x", 2<<20))
	expect(t, c, "64", "EVAL", sum(64, numSub), "0")
	if got := rendered(t, c, "EVAL", sum(65, numSub), "0"); !strings.Contains(got, "64 different calls") {
		t.Error(got)
	}
	expect(t, c, "2", "GET", "n")
	expect(t, c, "64", "EVAL", sum(65, publish), "0")
	for range 65 {
		receive(t, subscriber)
	}
}
