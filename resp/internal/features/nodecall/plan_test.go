package nodecall

import (
	"bytes"
	"fmt"
	"testing"
)

func callOf(line string) [][]byte { return bytes.Fields([]byte(line)) }

func TestPossibleQuestions(t *testing.T) {
	call := callOf("EVAL script 1 key publish memory")
	for source, want := range map[string]string{
		`return redis.call('hget', KEYS[1], 'info')`:                                   "none",
		`redis.call('publish', KEYS[1], 1); redis.call(ARGV[1], KEYS[1], 1)`:           "none",
		`return redis.call('memory', 'usage', KEYS[1])`:                                "none",
		"-- redis.call('info')\nreturn [=[redis.call('info')]=], 'a\\'call(\"info\")'": "none",
		`return redis.call("INFO", ARGV[2])`:                                           "[[INFO memory]] false",
		`local r = redis.pcall if r(ARGV[1], 'c:' .. KEYS[1], x) > 0 then end`:         "[[publish c:key]] false",
		`return pcall(redis.call, 'pubsub', 'numpat')`:                                 "[[pubsub numpat]] false",
		`return redis.call'lastsave'`:                                                  "[[lastsave]] false",
		`local n = redis.call('publish', channel, 1)`:                                  "[] true",
		`return redis.call(unpack(ARGV))`:                                              "[[publish memory]] true",
	} {
		got := "none"
		if p := Inspect(source); p.MayAsk(call) {
			questions, anyChannel := p.Possible(call)
			got = fmt.Sprintf("%s %t", questions, anyChannel)
		}
		if got != want {
			t.Errorf("%s: %s, want %s", source, got, want)
		}
	}
}

func TestLearnedQuestionsAreBounded(t *testing.T) {
	var p *Plan
	for i := range 3 * learnedMax {
		p = p.Learn(callOf("EVAL script 0 user7"), callOf(fmt.Sprintf("publish %d:user7:in", i/2)))
	}
	if got := p.Expected(callOf("EVAL script 0 bob")); len(got) != learnedMax || string(got[learnedMax-1][1]) != "23:bob:in" {
		t.Errorf("%s", got)
	}
}

func FuzzInspect(f *testing.F) {
	f.Add(`local r = redis.call return r('info', KEYS[1] .. "\`)
	f.Add(`call( --[==[`)
	f.Fuzz(func(_ *testing.T, source string) { Inspect(source).Possible(callOf("EVAL script 9 a b")) })
}
