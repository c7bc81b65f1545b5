package resp_test

import (
	"crypto/sha1" // Redis names scripts by it
	"fmt"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// subscribeToMany subscribes to more channels than a small census has.
func subscribeToMany(t *testing.T, s *resptest.Server) {
	t.Helper()
	c := s.Dial(t)
	for i := range 40 {
		elems(t, c, "SUBSCRIBE", "ch:"+strconv.Itoa(i))
	}
}

func TestWritingScriptsCountSubscribers(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		c := s.Dial(t)
		elems(t, s.Dial(t), "SUBSCRIBE", "ch:1")
		elems(t, s.Dial(t), "PSUBSCRIBE", "ch:1*")
		elems(t, s.Dial(t), "SSUBSCRIBE", "ch:1")
		check := func(want string) {
			t.Helper()
			script := `local name = 'ch:' .. redis.call('incrby', 'n', ARGV[1])
				return redis.call('publish', name, 'm') .. redis.call('spublish', name, 'm') ..
					redis.call('pubsub', 'numsub', name)[2] .. redis.call('publish', 'nobody' .. name, 'm')`
			expect(t, c, "OK", "SET", "n", "0")
			expect(t, c, want, "EVAL", script, "0", "1")
			expect(t, c, "OK", "MULTI")
			expect(t, c, "QUEUED", "EVAL", script+" -- first seen in a transaction", "0", "0")
			if got := elems(t, c, "EXEC")[0].Str; got != want {
				t.Errorf("in a transaction: %s, want %s", got, want)
			}
			expect(t, c, "1", "GET", "n")
		}
		check("2110")
		subscribeToMany(t, s)
		check("3120")
	})
}

// A script that is stopped for an answer leaves no trace, and keeps its place among the commands of a pipeline.
func TestStoppedScriptsKeepTheirOrder(t *testing.T) {
	inBothModes(t, func(t *testing.T, s *resptest.Server) {
		subscribeToMany(t, s)
		c, listener := s.Dial(t), s.Dial(t)
		elems(t, listener, "SUBSCRIBE", "log")
		const script = `local n = redis.call('incr', 'n') redis.call('publish', 'log', n)
			return n .. ':' .. redis.call('publish', 'ch:' .. n, 'm')`
		expect(t, c, "1:1", "EVAL", script, "0")
		var pipeline []byte
		for range 50 {
			for _, call := range [][]string{{"EVAL", script, "0"}, {"GET", "n"}, {"INCR", "n"}} {
				pipeline = respclient.AppendCommand(pipeline, call...)
			}
		}
		sendRaw(t, c, string(pipeline))
		receive(t, listener)
		for n := 2; n <= 100; n += 2 {
			got := fmt.Sprint(receive(t, c).Str, " ", receive(t, c).Str, " ", receive(t, c).Int, " ", receive(t, listener).Elems[2].Str)
			if want := fmt.Sprintf("%d:%d %[1]d %[3]d %[1]d", n, min(1, max(0, 40-n)), n+1); got != want {
				t.Fatalf("got %s, want %s", got, want)
			}
		}
	})
}

func TestWritingScriptsAskTheNode(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	expect(t, c, "l", "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function(keys, args)\n"+
		"redis.call('incr', 'f') return redis.call('info', args[1]):match('role:%a+') end)")
	expectAll(t, c, `
		MULTI => OK
		INCR f => QUEUED
		FCALL f 0 replication => QUEUED
		EVAL return(redis.call(unpack(ARGV))) 0 command info nosuch => QUEUED
		EXEC => [1, "role:master", [(nil)]]
		FCALL f 0 replication => "role:master"
		FCALL f 0 server => (nil)
		GET f => "4"
		EVAL redis.call('del','k')return(redis.call('in'..('fo'):lower()):match('role:%a+')) 0 => "role:master"
		EVAL redis.call('del','k')return(redis.pcall('pubsub','nosuch')) 0 => (error) ERR Unknown Redis command called from script
		ACL SETUSER u on nopass ~* &* +@all -info -pubsub => OK
		AUTH u x => OK
		EVAL redis.call('del','k')return(redis.pcall('info')) 0 => (error) ERR The user executing the script can't run this command or subcommand
		EVAL return{redis.call('publish','c','m'),redis.pcall('pubsub','numsub','c')} 0 => [0, (error) ERR The user executing the script can't run this command or subcommand]`)
}

// Once a node knows a script, a call takes one entry.
func TestAnswersAreForeseen(t *testing.T) {
	s := resptest.Start(t)
	subscribeToMany(t, s)
	c := s.Dial(t)
	const script = `local name = ('ch:%s'):format(ARGV[1]) redis.call('incr', 'n') redis.call('info', 'server')
		return redis.call('pubsub', 'numsub', name)[2]`
	expect(t, c, "1", "EVAL", script, "0", "17")
	for arg, want := range map[string]string{"23": "1", "99": "0"} {
		if took := entries(t, s, c, want, "EVAL", script, "0", arg); took != 1 {
			t.Errorf("channel %s took %d entries", arg, took)
		}
	}
}

func TestScriptsSeeDifferentTimes(t *testing.T) {
	s := resptest.Start(t)
	c := s.Dial(t)
	for _, first := range []string{"", "redis.call('del', 'k') "} {
		expect(t, c, "OK", "MULTI")
		for range 20 {
			expect(t, c, "QUEUED", "EVAL", first+"local t = redis.call('time') return t[1] * 1e6 + t[2]", "0")
		}
		last := int64(0)
		for _, v := range elems(t, c, "EXEC") {
			if v.Int <= last {
				t.Fatalf("%q: %d follows %d", first, v.Int, last)
			}
			last = v.Int
		}
	}
}

func TestEvaluatedScriptsAreEvicted(t *testing.T) {
	s := resptest.Start(t, "enable-debug-command yes")
	c := s.Dial(t)
	sha := func(source string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(source))) }
	const loaded, hot, cold = "return 'loaded'", "return redis.call('del', 'hot')", "return 'cold'"
	for _, source := range []string{loaded, hot, cold} {
		text(t, c, "EVAL", source, "0")
	}
	text(t, c, "SCRIPT", "LOAD", loaded)
	for i := range 500 {
		text(t, c, "EVAL", "return "+strconv.Itoa(i), "0")
		expect(t, c, "0", "EVALSHA", sha(hot), "0")
	}
	expect(t, c, "OK", "DEBUG", "RELOAD")
	if got := rendered(t, c, "SCRIPT", "EXISTS", sha(loaded), sha(hot), sha(cold), sha("return 0"), sha("return 1")); got != "[1, 1, 0, 0, 1]" {
		t.Errorf("cached: %s", got)
	}
}
