package resp_test

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// TestScriptsCallWhatRedisAllows calls every command from a script, here and in Redis 7.0, and compares which are
// refused. Commands that Redis 7.0 does not have must follow their flag noscript.
func TestScriptsCallWhatRedisAllows(t *testing.T) {
	redis := must(respclient.Dial(startRedis(t)))
	defer redis.Close()
	ours := resptest.Start(t, "cluster-enabled yes").Dial(t)
	for _, top := range resptest.Table().All() {
		for _, spec := range append([]*command.Spec{top}, top.Subcommands...) {
			if len(spec.Subcommands) > 0 && spec.Arity < -1 || spec.Name == "pfselftest" { // the latter takes seconds
				continue
			}
			// Each has a script of its own, because a script that has written once is run in the log.
			script := "local r = redis.pcall(unpack(ARGV)) return type(r) == 'table' and r.err or '' -- " + spec.Name
			call := append([]string{"EVAL", script, "0"}, strings.Split(spec.Name, "|")...)
			for len(call)-3 < max(spec.Arity, -spec.Arity) {
				call = append(call, "x")
			}
			want, got := scriptVerdict(text(t, redis, call...)), scriptVerdict(text(t, ours, call...))
			switch {
			case top.Name == "sentinel" || top.Name == "redoubt": // unknown to scripts of both
			case spec.Name == "wait", spec.Name == "waitaof": // Redis allows them since 7.2.
				want = "allowed"
			case spec.Name == "migrate", want == "unknown" && spec.Is(command.NoScript):
				want = "refused"
			case want == "unknown", spec.Is(command.Blocking) && spec.InFSM(): // Redis allows those since 7.2.
				want = "allowed"
			}
			if got != want {
				t.Errorf("%s is %s, want %s", spec.Name, got, want)
			}
		}
	}
}

func scriptVerdict(reply string) string {
	switch {
	case strings.HasPrefix(reply, "-"):
		return reply
	case strings.Contains(reply, "not allowed from script"):
		return "refused"
	case strings.Contains(reply, "Unknown Redis command"):
		return "unknown"
	}
	return "allowed"
}

func TestScriptsAskTheNode(t *testing.T) {
	s := resptest.Start(t, `rename-command lolwut ""`)
	c := s.Dial(t)
	elems(t, s.Dial(t), "SUBSCRIBE", "news")
	expectAll(t, c, `
		SET k v => OK
		EVAL return(redis.call('pubsub','numsub','news')) 0 => ["news", 1]
		EVAL redis.setresp(3)return(redis.call('memory','stats').map['keys.count']) 0 => (integer) 1
		MULTI => OK
		PING => QUEUED
		EVAL return{redis.call('get','k'),redis.call('info','keyspace'):match('keys=%d')} 0 => QUEUED
		EXEC => [PONG, ["v", "keys=1"]]
		EVAL return(redis.pcall('lolwut')) 0 => (error) ERR The user executing the script can't run this command or subcommand
		ACL SETUSER u on nopass ~* +@all -lastsave => OK
		AUTH u x => OK
		EVAL return(redis.pcall('lastsave')) 0 => (error) ERR The user executing the script can't run this command or subcommand
		EVAL return{redis.acl_check_cmd('info'),redis.acl_check_cmd('lastsave')} 0 => [1, (nil)]`)
	for script, want := range map[string]string{
		"redis.call('del', 'k') for i = 1, 65 do redis.call('info', i) end": "did not foresee",
		"for i = 1, 65 do redis.call('info', i) end":                        "64 different calls",
	} {
		if got := text(t, c, "EVAL", script, "0"); !strings.Contains(got, want) {
			t.Errorf("%s: %s", script, got)
		}
	}
}
