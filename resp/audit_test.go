package resp_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// doubtingBackend ends all proposals as unknown while doubts is set.
type doubtingBackend struct {
	resp.Backend
	doubts atomic.Bool
}

func (b *doubtingBackend) Propose(ps ...*command.Proposal) {
	if !b.doubts.Load() {
		b.Backend.Propose(ps...)
		return
	}
	for _, p := range ps {
		p.Finish(command.Unknown, 0, command.ErrLeadershipLost)
	}
}

// auditLines returns the audit lines of a log in JSON, each as the values of the fields that do not vary.
func auditLines(t *testing.T, log string) (lines []string) {
	for text := range strings.Lines(log) {
		var l map[string]any
		testenv.Must(t, json.Unmarshal([]byte(text), &l))
		if l["msg"] != "audit" {
			continue
		}
		if l["client"] == nil || l["time"] == nil {
			t.Errorf("a line lacks its client or its time: %s", text)
		}
		words := []string{fmt.Sprint(l["user"], ":")}
		for _, field := range []string{"command", "args", "db", "outcome", "error", "within", "times"} {
			if value, there := l[field]; there {
				words = append(words, fmt.Sprint(value))
			}
		}
		if position, there := l["position"].(string); there {
			_, unit, _ := strings.Cut(position, ".")
			words = append(words, "@"+unit)
		}
		lines = append(lines, strings.Join(words, " "))
	}
	return lines
}

// auditCases are pipelines and their lines. "|" separates commands, and "_" stands for a space in an argument. No
// secret is spelled other than hunter2.
var auditCases = []struct {
	commands string
	doubted  bool
	want     []string
}{
	{commands: "SET a 1|GET a|PING|CONFIG GET maxmemory|ACL LOG|SLOWLOG GET|MULTI|SET a 2|EXEC|EVAL return_1 0"},
	{commands: "SET a 1|GET a|SET b 2|flushall async", want: []string{"default: FLUSHALL async applied @3"}},
	{commands: "SELECT 3|FLUSHDB|SWAPDB 0 x", want: []string{
		"default: FLUSHDB 3 applied @1", "default: SWAPDB 0 (redacted) refused ERR",
	}},
	{commands: "CLIENT REPLY SKIP|FLUSHALL", want: []string{"default: FLUSHALL applied @1"}},
	{commands: "MULTI|SELECT 2|FLUSHDB|CONFIG RESETSTAT|EXEC", want: []string{
		"default: FLUSHDB 2 applied multi @1", "default: CONFIG RESETSTAT applied multi",
	}},
	{commands: "MULTI|FLUSHALL|DISCARD"},
	{commands: "MULTI|FLUSHALL|NONSENSE|FLUSHDB|EXEC", want: []string{
		"default: FLUSHDB refused EXECABORT", "default: FLUSHALL refused EXECABORT multi",
	}},
	{commands: "WATCH a|SET a 3|MULTI|FLUSHALL|EXEC", want: []string{"default: FLUSHALL refused EXECABORT multi"}},
	{commands: "EVAL redis.pcall('config','set','requirepass','hunter2')_redis.call('flushall')_error('hunter2') 0",
		want: []string{
			"default: CONFIG SET requirepass (redacted) refused ERR script", "default: FLUSHALL applied script @1",
		}},
	{commands: "MULTI|SET a 1|EVAL redis.call('select',4)_redis.call('flushdb') 0|EXEC",
		want: []string{"default: FLUSHDB 4 applied script @1"}},
	{commands: "EVAL_RO redis.call('flushall') 0", want: []string{"default: FLUSHALL refused ERR script"}},
	{commands: "EVAL redis.call('flushall')_while_true_do_string.rep('x',1e6)_end 0",
		want: []string{"default: FLUSHALL refused ROLLEDBACK script"}},
	{commands: "EVAL for_i=1,500_do_redis.pcall('nonsense'..i)_end_for_i=1,9_do_redis.call('flushall')_end 0",
		want: []string{"default: FLUSHALL applied script 9 @1"}},
	{commands: "FUNCTION LOAD #!lua_name=lib\nredis.register\\function('f',function()_redis.call('flushall')_end)--hunter2" +
		"|FCALL f 0|PING|FUNCTION LOAD hunter2|FUNCTION DELETE lib", want: []string{
		"default: FUNCTION LOAD lib applied @1", "default: FLUSHALL applied script @1",
		"default: FUNCTION LOAD (redacted) refused ERR", "default: FUNCTION DELETE lib applied @2",
	}},
	{commands: "FT.CREATE a\n\x1b\xff_b SCHEMA hunter2 TEXT|FT.DROPINDEX " + strings.Repeat("x", 200) + " DD", want: []string{
		`default: FT.CREATE "a\n\x1b\xff b" (redacted) applied @1`,
		"default: FT.DROPINDEX " + strings.Repeat("x", 128) + "... DD refused ERR",
	}},
	{commands: "ACL SETUSER bob on >hunter2 ~k* +@transaction +flushdb ~*>hunter2|ACL SETUSER bob hunter2|ACL SETUSER >hunter2 x" +
		"|ACL SETUSR bob >hunter2|ACL LOG RESET", want: []string{
		"default: ACL SETUSER bob on (redacted) ~k* +@transaction +flushdb (redacted) applied @1",
		"default: ACL SETUSER bob (redacted) refused ERR", "default: ACL SETUSER (redacted) refused ERR",
		"default: ACL LOG RESET applied",
	}},
	{commands: "MULTI|CONFIG RESETSTAT|AUTH bob hunter2|EXEC|FLUSHALL|FLUSHDB", want: []string{
		"default: CONFIG RESETSTAT applied multi", "bob: FLUSHALL refused NOPERM", "bob: FLUSHDB 0 applied @1",
	}},
	{commands: "CONFIG SET timeout 0 masteruser hunter2|CONFIG SET requirepas hunter2|CONFIG SET hunter2 timeout|CONFIG SET hunter2" +
		"|CONFIG SET timeout hunter2|CONFIG SET timeout 0", want: []string{
		"default: CONFIG SET timeout 0 masteruser (redacted) applied",
		"default: CONFIG SET (redacted) refused ERR", "default: CONFIG SET (redacted) refused ERR",
		"default: CONFIG SET (redacted) refused ERR", "default: CONFIG SET timeout (redacted) refused ERR",
		"default: CONFIG SET timeout 0 applied",
	}},
	{commands: "REDOUBT IMPORT redis://:hunter2@host x|REDOUBT IMPORT host 99999 AUTH hunter2|SENTINEL SET m auth-pass hunter2",
		want: []string{
			"default: REDOUBT IMPORT (redacted) refused ERR", "default: REDOUBT IMPORT host 99999 (redacted) refused ERR",
			"default: SENTINEL SET (redacted) refused ERR",
		}},
	{commands: "hunter2|BGREWRITEAOF", want: []string{"default: BGREWRITEAOF applied", "default: BGREWRITEAOF refused ERR"}},
	{commands: "REDOUBT ADMIN remove n2", want: []string{"default: REDOUBT ADMIN REMOVE n2 unknown ERR"}},
	{commands: "FLUSHALL|MULTI|FLUSHDB|CONFIG RESETSTAT|EXEC|EVAL redis.call('flushall') 0|ACL DELUSER bob", doubted: true,
		want: []string{
			"default: FLUSHALL unknown UNKNOWN", "default: FLUSHDB 0 unknown UNKNOWN multi",
			"default: CONFIG RESETSTAT refused EXECABORT multi", "default: EVAL unknown UNKNOWN",
			"default: ACL DELUSER bob unknown UNKNOWN",
		}},
}

func TestAuditLines(t *testing.T) {
	for _, noLoops := range []bool{false, true} {
		log, backend := &testenv.Output{}, &doubtingBackend{}
		s := resptest.StartWith(t, func(o *resp.Options) {
			backend.Backend = o.Backend
			o.Backend = backend
			o.NoEventLoops = noLoops
			o.Logger = slog.New(slog.NewJSONHandler(log, &slog.HandlerOptions{Level: slog.LevelError}))
		}, "rename-command bgrewriteaof hunter2")
		for _, c := range auditCases {
			backend.doubts.Store(c.doubted)
			before := len(log.String())
			runPipeline(t, s.Dial(t), c.commands)
			if got := auditLines(t, log.String()[before:]); !slices.Equal(got, c.want) {
				t.Errorf("%q has the lines\n%s\nwant\n%s", c.commands, strings.Join(got, "\n"), strings.Join(c.want, "\n"))
			}
		}
		if strings.Contains(log.String(), "hunter2") {
			t.Errorf("the log has a secret:\n%s", log)
		}
	}
}

// runPipeline sends the commands of an audit case at once, and waits until they have been answered.
func runPipeline(t *testing.T, c *respclient.Conn, commands string) {
	var pipeline []byte
	for line := range strings.SplitSeq(commands+"|RESET", "|") {
		args := bytes.Split([]byte(line), []byte(" "))
		for i := 1; i < len(args); i++ {
			args[i] = []byte(strings.NewReplacer("_", " ", `\`, "_").Replace(string(args[i])))
		}
		pipeline = respclient.AppendCommand(pipeline, args...)
	}
	sendRaw(t, c, string(pipeline))
	for receive(t, c).Str != "RESET" {
	}
}
