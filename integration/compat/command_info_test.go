package compat

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/resp"
)

// TestCommandTable compares the state machine's command table with COMMAND INFO and COMMAND DOCS of real Redis.
func TestCommandTable(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	version := versionOf(t, addr)
	c := talk.Dial(t, addr)
	tab := command.NewTable()
	fsm.Commands(tab)
	for _, s := range tab.All() {
		for _, spec := range append([]*command.Spec{s}, s.Subcommands...) {
			t.Run(spec.Name, func(t *testing.T) {
				if spec.Module != "" {
					t.Skipf("of the module %s", spec.Module)
				}
				if spec.Group == "feed" || replytest.Newer("1.0.0", spec.Since) {
					t.Skip("it is Redoubt's own")
				}
				if replytest.Newer(spec.Since, version) {
					t.Skipf("of Redis %s, the server is %s", spec.Since, version)
				}
				compareSpec(t, c, spec)
			})
		}
	}
}

// newerArity lists the commands whose arity has changed since Redis 7.0.
var newerArity = map[string]int{"zrank": -3, "zrevrank": -3} // WITHSCORE, 7.2

func compareSpec(t *testing.T, c *respclient.Conn, s *command.Spec) {
	v := talk.MustDo(t, c, "COMMAND", "INFO", s.Name)
	if len(v.Elems) != 1 || len(v.Elems[0].Elems) != 10 {
		t.Fatalf("redis-server does not know it: %+v", v)
	}
	info := v.Elems[0].Elems
	if arity, ok := newerArity[s.Name]; ok {
		checkEqual(t, "arity", s.Arity, arity)
	} else {
		checkEqual(t, "arity", int64(s.Arity), info[1].Int)
	}
	checkEqual(t, "flags", s.Flags.Names(), info[2].Strings())
	first, last, step := s.KeyRange()
	checkEqual(t, "first key", int64(first), info[3].Int)
	checkEqual(t, "last key", int64(last), info[4].Int)
	checkEqual(t, "key step", int64(step), info[5].Int)
	checkEqual(t, "ACL categories", categories(s), sorted(info[6].Strings()))
	checkEqual(t, "tips", s.Tips, info[7].Strings())
	checkEqual(t, "key specifications", describeKeys(s), redisKeys(info[8]))

	v = talk.MustDo(t, c, "COMMAND", "DOCS", s.Name)
	if len(v.Elems) != 2 {
		t.Fatalf("COMMAND DOCS: %+v", v)
	}
	docs := pairs(v.Elems[1])
	checkEqual(t, "since", s.Since, docs["since"].Str)
	checkEqual(t, "group", s.Group, docs["group"].Str)
	checkEqual(t, "deprecated since", s.Deprecated, docs["deprecated_since"].Str)
	checkEqual(t, "replaced by another", s.ReplacedBy != "", docs["replaced_by"].Str != "") // the wording differs
}

// differentArguments lists the commands whose arguments in COMMAND DOCS differ from Redis 7.0, with the reason.
var differentArguments = map[string]string{
	"bitop":                   "the operations are named, as since Redis 7.2: there are newer ones",
	"command|getkeys":         "Redis 7.0 tells of none; later versions do",
	"command|getkeysandflags": "Redis 7.0 tells of none; later versions do",
	"geosearch":               "the center is optional, as in Valkey 9: a polygon has none",
	"geosearchstore":          "the center is optional, as in Valkey 9: a polygon has none",
}

// TestCommandArguments compares the arguments in COMMAND DOCS with Redis, in RESP2 and RESP3.
func TestCommandArguments(t *testing.T) {
	t.Parallel()
	addr := oracle.StartRedis(t)
	version := versionOf(t, addr)
	redis, redoubt := talk.Dial(t, addr), talk.Dial(t, testnode.Start(t))
	for _, protocol := range []string{"2", "3"} {
		talk.MustDo(t, redis, "HELLO", protocol)
		talk.MustDo(t, redoubt, "HELLO", protocol)
		theirs, compared := argumentsOf(talk.MustDo(t, redis, "COMMAND", "DOCS")), 0
		for name, args := range argumentsOf(talk.MustDo(t, redoubt, "COMMAND", "DOCS")) {
			want, there := theirs[name]
			if !there {
				continue
			}
			compared++
			a, b := replytest.Render(withoutNewer(args, version)), replytest.Render(want)
			switch why := differentArguments[name]; {
			case why == "" && a != b:
				t.Errorf("RESP%s, %s:\nours:  %s\nredis: %s", protocol, name, a, b)
			case why != "" && a == b:
				t.Errorf("%s does not differ any more: %s", name, why)
			}
		}
		if compared < 300 {
			t.Errorf("only %d commands were compared", compared)
		}
	}
}

// argumentsOf extracts the arguments of all commands and subcommands from a COMMAND DOCS reply.
func argumentsOf(docs respclient.Value) map[string]respclient.Value {
	all := map[string]respclient.Value{}
	for name, doc := range pairs(docs) {
		fields := pairs(doc)
		all[name] = fields["arguments"]
		maps.Copy(all, argumentsOf(fields["subcommands"]))
	}
	return all
}

// withoutNewer removes the arguments that were added after the given Redis version.
func withoutNewer(args respclient.Value, version string) respclient.Value {
	args.Elems = slices.DeleteFunc(slices.Clone(args.Elems), func(a respclient.Value) bool {
		return replytest.Newer(pairs(a)["since"].Str, version)
	})
	for i, a := range args.Elems {
		fields := slices.Clone(a.Elems)
		for j := 0; j < len(fields); j += 2 {
			if fields[j].Str == "arguments" {
				fields[j+1] = withoutNewer(fields[j+1], version)
			}
		}
		args.Elems[i].Elems = fields
	}
	return args
}

func checkEqual[T any](t *testing.T, what string, redoubt, redis T) {
	t.Helper()
	if a, b := fmt.Sprint(redoubt), fmt.Sprint(redis); a != b {
		t.Errorf("%s: %s, in Redis %s", what, a, b)
	}
}

func sorted(s []string) []string {
	slices.Sort(s)
	return s
}

func pairs(v respclient.Value) map[string]respclient.Value {
	m := map[string]respclient.Value{}
	for i := 0; i+1 < len(v.Elems); i += 2 {
		m[v.Elems[i].Str] = v.Elems[i+1]
	}
	return m
}

func categories(s *command.Spec) []string {
	var out []string
	for _, name := range s.ACL().Names() {
		out = append(out, "@"+name)
	}
	return sorted(out)
}

func describeKeys(s *command.Spec) []string {
	var out []string
	for i := range s.Keys {
		k := &s.Keys[i]
		begin := fmt.Sprintf("index map[index:%d]", k.Index)
		find := fmt.Sprintf("range map[keystep:%d lastkey:%d limit:%d]", k.Step, k.Last, k.Limit)
		switch {
		case k.Unknown():
			begin = "unknown map[]"
		case k.Keyword != "":
			begin = fmt.Sprintf("keyword map[keyword:%s startfrom:%d]", k.Keyword, k.StartFrom)
		}
		switch {
		case k.Unknown():
			find = "unknown map[]"
		case k.KeyNum:
			find = fmt.Sprintf("keynum map[firstkey:%d keynumidx:%d keystep:%d]", k.FirstKey, k.KeyNumIndex, k.Step)
		}
		out = append(out, fmt.Sprintf("[%s] %s %s", strings.Join(k.Flags.Names(), " "), begin, find))
	}
	return out
}

func redisKeys(v respclient.Value) []string {
	var out []string
	for _, e := range v.Elems {
		k := pairs(e)
		out = append(out, fmt.Sprintf("[%s] %s %s", strings.Join(k["flags"].Strings(), " "),
			formatKeySpecPart(k["begin_search"]), formatKeySpecPart(k["find_keys"])))
	}
	return out
}

// formatKeySpecPart formats the begin_search or find_keys part of a key specification, with its fields sorted by name.
func formatKeySpecPart(v respclient.Value) string {
	half := pairs(v)
	fields := map[string]string{}
	for name, f := range pairs(half["spec"]) {
		fields[name] = f.Str
		if f.Kind == respclient.Int {
			fields[name] = fmt.Sprint(f.Int)
		}
	}
	return fmt.Sprint(half["type"].Str, " ", fields)
}

// TestDiscoveryTable compares the metadata of the cluster and Sentinel commands with Redis.
func TestDiscoveryTable(t *testing.T) {
	t.Parallel()
	server := oracle.StartRedis(t)
	for addr, names := range map[string][]string{
		server: {"asking", "cluster", "readonly", "readwrite"}, oracle.StartSentinel(t, server): {"sentinel"},
	} {
		c := talk.Dial(t, addr)
		defer c.Close()
		for _, name := range names {
			s := allCommands().Get(name)
			for _, spec := range append([]*command.Spec{s}, s.Subcommands...) {
				if !replytest.Newer(spec.Since, "7.0.0") {
					t.Run(spec.Name, func(t *testing.T) { compareSpec(t, c, spec) })
				}
			}
		}
	}
}

var allCommands = sync.OnceValue(func() *command.Table { return resp.BuildTable(fsm.Commands) })
