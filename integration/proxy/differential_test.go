package main

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// One connection sends random commands through a proxy, while the slot of the tag m moves between two shards. The same
// commands then go to a single node, and all replies and the data must be equal. Where the proxy has refused a command
// as PROXY.md allows, the node gets one that fails too.

var (
	firstSeed = flag.Uint64("seed", 0, "first seed of the differential test")
	seedCount = flag.Uint64("seeds", 0, "number of its seeds (default: by -short)")
)

// templates has the commands, and the likelier ones several times. K and L stand for keys, and S for a script.
var templates = strings.Split("AUTH app pass,AUTH app pass,AUTH reader pass,AUTH app wrong,HELLO 2,HELLO 3,HELLO 4,"+
	"HELLO 3 AUTH app pass SETNAME hello,HELLO 3 AUTH app wrong,RESET,SELECT 0,SELECT 1,SELECT 99,CLIENT SETNAME me,"+
	"CLIENT GETNAME,ACL WHOAMI,MULTI,MULTI,MULTI,MULTI,EXEC,EXEC,EXEC,EXEC,EXEC,DISCARD,WATCH K,WATCH K,WATCH K,WATCH K L,"+
	"WATCH,UNWATCH,INCR K,INCR K,INCR K,INCR K,INCR K,GET K,GET K,DEL K,LPUSH K x,INCR,NO-SUCH K,MGET K L,MSET K 1 L 2,"+
	"RENAME K L,BLPOP K 0.001,EVAL S 1 K,EVAL S 1 K,EVALSHA S 1 K,EVALSHA S 1 K,EVALSHA S 2 K L,SCRIPT LOAD S,"+
	"SCRIPT EXISTS S,SCRIPT FLUSH,SUBSCRIBE ch,UNSUBSCRIBE ch,UNSUBSCRIBE,PSUBSCRIBE c?,PUNSUBSCRIBE c?,SSUBSCRIBE a,"+
	"SUNSUBSCRIBE a,PUBLISH nobody x,PING,ECHO x,DBSIZE,CLIENT UNBLOCK 0,MULTI x,DISCARD x,RESET x,EXEC x,SUBSCRIBE,"+
	"HELLO 3 AUTH reader pass SETNAME é", ",")

var allKeys = []string{"{m}1", "{m}2", "{a}1", "{a}2", "{b}1"}

// pipeline is sent at once. Another client writes a key before it, unless that is "".
type pipeline struct {
	written  string
	commands [][]string
}

func randomPipelines(seed uint64) (all []pipeline) {
	random := rand.New(rand.NewPCG(seed, 94))
	keys := [][]string{allKeys, allKeys[:2], allKeys[2:4], allKeys[1:3]}[random.IntN(4)]
	key := func() string { return keys[random.IntN(len(keys))] }
	source := fmt.Sprintf("return(redis.call('incrby',KEYS[1],%d))", seed)
	// Each seed leaves some commands out, so that the others meet more often.
	chosen := slices.DeleteFunc(slices.Clone(templates), func(string) bool { return random.IntN(2) == 0 })
	wrongLogins := int(seed%16) / 15 // A node delays each by up to a second.
	lengthMax := []int{1, 4, 16}[random.IntN(3)]
	var planned []string
	for sent, last := 0, "RESET"; sent < 48; {
		var p pipeline
		if random.IntN(4) == 0 {
			p.written = key()
		}
		for range 1 + random.IntN(lengthMax) {
			template := chosen[random.IntN(len(chosen))]
			switch {
			case last == "RESET" && random.IntN(4) > 0:
				template = "AUTH app pass"
			case len(planned) > 0:
				template, planned = planned[0], planned[1:]
			case random.IntN(8) == 0: // Few transactions would come to their end by chance.
				template, planned = "MULTI", []string{template, "INCR K", "EXEC"}
			}
			if strings.HasSuffix(template, "wrong") {
				if wrongLogins--; wrongLogins < 0 {
					template += " syntax"
				}
			}
			last = template
			args := strings.Fields(template)
			for i, word := range args {
				switch {
				case word == "K", word == "L":
					args[i] = key()
				case word == "S" && (args[0] == "EVAL" || args[1] == "LOAD"):
					args[i] = source
				case word == "S":
					args[i] = script.SHA(source)
				}
			}
			p.commands = append(p.commands, args)
		}
		sent += len(p.commands)
		all = append(all, p)
	}
	return all
}

// describe keeps the types of a reply, and leaves out what names the server.
func describe(v respclient.Value) string {
	if len(v.Elems) > 6 && v.Elems[0].Str == "server" {
		v.Elems = v.Elems[:6]
	}
	if v.IsNull() {
		return string(v.Kind) + " nil"
	}
	text := string(v.Kind) + " " + v.Text()
	for _, e := range v.Elems {
		text += " (" + describe(e) + ")"
	}
	return text
}

// exchange sends commands at once, and describes their replies.
func (c client) exchange(commands ...[]string) (replies []string) {
	c.t.Helper()
	var b []byte
	for _, args := range commands {
		b = respclient.AppendCommand(b, args...)
	}
	testenv.Must(c.t, c.SendRaw(b))
	for range commands {
		v, err := c.Receive()
		if err != nil {
			v.Str = err.Error()
		}
		replies = append(replies, describe(v))
	}
	return replies
}

// exception is a row of the table in PROXY.md. An empty commands allows all.
type exception struct{ reply, commands string }

func documentedExceptions(t *testing.T) (all []exception) {
	_, table, _ := strings.Cut(testenv.ReadText(t, "../../docs/build/PROXY.md"), "| Reply | Commands | When |")
	table, _, _ = strings.Cut(table, "\n\n")
	for _, row := range regexp.MustCompile("(?m)^\\| `(.*?)` \\| (?:any|(.*?)) \\|").FindAllStringSubmatch(table, -1) {
		all = append(all, exception{row[1], row[2]})
	}
	return all
}

// judge follows the replies of the proxy, to tell whether an exception applies.
type judge struct {
	exceptions []exception
	queuing    bool
	// watched and queued have the tags of the transaction's keys.
	watched, queued []string
}

func tagsOf(args []string) (tags []string) {
	for _, arg := range args {
		if slices.Contains(allKeys, arg) {
			tags = append(tags, arg[1:2])
		}
	}
	return tags
}

func (j *judge) excuses(args []string, reply string) bool {
	i := slices.IndexFunc(j.exceptions, func(e exception) bool {
		matches := reply[0] == '-' && strings.Contains(reply, " "+e.reply) || reply[2:] == e.reply || reply == "*  (: "+e.reply+")"
		return matches && (e.commands == "" || strings.Contains(e.commands, "`"+args[0]+"`"))
	})
	if i < 0 {
		return false
	}
	tags := tagsOf(args)
	if args[0] == "EXEC" || args[0] == "WATCH" && !j.queuing {
		tags = slices.Concat(tags, j.watched, j.queued)
	}
	switch j.exceptions[i].reply {
	case "CROSSSLOT":
		return len(slices.Compact(tags)) > 1
	case "nil":
		return slices.Contains(j.watched, "m")
	case "covers all shards":
		return j.queuing
	case "unknown command":
		return args[0] == "NO-SUCH"
	case "NOAUTH":
		return len(args) == 1 && args[0] == "INCR" || len(args) == 2 && args[0] == "EXEC"
	}
	return true
}

func (j *judge) follow(args []string, reply string) {
	accepted := strings.HasSuffix(reply, " OK")
	switch name := args[0]; {
	case reply == "+ RESET", j.queuing && (name == "EXEC" || name == "DISCARD" && accepted):
		*j = judge{exceptions: j.exceptions}
	case strings.HasSuffix(reply, " QUEUED"):
		j.queued = append(j.queued, tagsOf(args)...)
	case name == "WATCH" && (accepted || strings.Contains(reply, "CROSSSLOT")):
		j.watched = append(j.watched, tagsOf(args)...)
	case name == "UNWATCH" && accepted:
		j.watched = nil
	case name == "MULTI" && accepted:
		j.queuing = true
	}
}

// side has the connection under test, and that of another client.
type side struct{ conn, other client }

func newSide(t *testing.T, addr string) side {
	s := side{dial(t, addr), dial(t, addr)}
	const deletions = "DEL {m}1 {m}2; DEL {a}1 {a}2; DEL {b}1"
	s.other.expect("AUTH app pass; SELECT 1; "+deletions+"; SELECT 0; "+deletions, "OK; OK; ...; ...; ...; OK; ...; ...; ...")
	return s
}

// failLike gives the single node a command that has the effect of a refusal.
func (s side) failLike(args []string, queuing bool) {
	switch {
	case args[0] == "EXEC":
		s.conn.exchange([]string{"DISCARD"})
	case args[0] == "WATCH" && !queuing:
		s.conn.exchange([]string{"WATCH", "poison"})
		s.other.expect("SET poison 1; DEL poison; SELECT 1; SET poison 1; DEL poison; SELECT 0", "OK; 1; OK; OK; 1; OK")
	default:
		s.conn.exchange([]string{"NO-SUCH"})
	}
}

// outcome has the data, and who is still subscribed.
func (s side) outcome() []string {
	commands := [][]string{{"PUBLISH", "ch", "x"}, {"SPUBLISH", "a", "x"}}
	for _, db := range []string{"0", "1"} {
		commands = append(commands, []string{"SELECT", db})
		for _, key := range allKeys {
			commands = append(commands, []string{"DUMP", key})
		}
	}
	return s.other.exchange(commands...)
}

// close returns when the subscriptions have ended, so that the next seed finds none.
func (s side) close() {
	s.conn.send("RESET")
	for v, err := s.conn.Receive(); err == nil && v.Str != "RESET"; v, err = s.conn.Receive() {
	}
	s.other.expect("PUBLISH ch x", "0")
	_, _ = s.conn.Close(), s.other.Close()
}

func compareSeed(t *testing.T, seed uint64, j judge, proxied, single side) {
	defer proxied.close()
	defer single.close()
	var trace []string
	for _, p := range randomPipelines(seed) {
		if p.written != "" {
			proxied.other.do("SET", p.written, "7")
			single.other.do("SET", p.written, "7")
		}
		trace = append(trace, "-- "+p.written)
		for i, got := range proxied.conn.exchange(p.commands...) {
			args := p.commands[i]
			trace = append(trace, strings.Join(args, " ")+" => "+got)
			if j.excuses(args, got) {
				single.failLike(args, j.queuing)
			} else if want := single.conn.exchange(args)[0]; got != want {
				t.Errorf("seed %d: one node says %s\n%s", seed, want, strings.Join(trace, "\n"))
				return
			}
			j.follow(args, got)
		}
	}
	if got, want := proxied.outcome(), single.outcome(); !slices.Equal(got, want) {
		t.Errorf("seed %d: the outcome is\n%q, and at one node\n%q\n%s", seed, got, want, strings.Join(trace, "\n"))
	}
}

func TestShardsBehaveAsOneServer(t *testing.T) {
	for _, password := range []string{"", "secret"} {
		t.Run("password="+password, func(t *testing.T) {
			t.Parallel()
			o := smallShard
			o.Password = password
			s, single := testcluster.StartShards(t, 2, o), testcluster.Start(t, o)
			for _, c := range []*testcluster.Cluster{s.All[0].Cluster, s.All[1].Cluster, single} {
				c.Do("ACL", "SETUSER", "app", "on", ">pass", "~*", "&*", "+@all")
				c.Do("ACL", "SETUSER", "reader", "on", ">pass", "~{a}*", "~{m}*", "&*", "+@all", "-@write", "-select", "-client")
			}
			var proxies []*testcluster.Proxy
			for _, order := range []string{"--pipeline-order=connection", "--pipeline-order=slot", splitFlag} {
				proxies = append(proxies, s.All[0].StartProxy(order))
			}
			from := slices.Index(s.All, s.Owner("m"))
			j := judge{exceptions: documentedExceptions(t)}
			for i := range max(*seedCount, testenv.Size[uint64](80, 800)) {
				seed := *firstSeed + i
				proxied, direct := newSide(t, proxies[seed%3].Addr), newSide(t, single.Nodes[0].StandaloneAddr)
				if seed%2 == 1 { // It takes about as long as two seeds.
					s.AwaitIdle()
					s.Migrate(s.All[from], s.All[1-from], slotOf("m"))
					from = 1 - from
				}
				compareSeed(t, seed, j, proxied, direct)
			}
			if !slices.ContainsFunc(proxies, func(p *testcluster.Proxy) bool { return p.Metric("commands_rerouted_total") > 0 }) {
				t.Error("no command has met a move")
			}
		})
	}
}

// The keys a and b are at different shards.
func TestSettingReachesAllShardsAfterItsUserHasLeft(t *testing.T) {
	t.Parallel()
	s := testcluster.StartShards(t, 2, smallShard)
	for _, shard := range s.All {
		shard.Do("ACL", "SETUSER", "reader", "on", ">pass", "~*", "&*", "+@all", "-select")
	}
	p := s.All[0].StartProxy()
	dial(t, p.Addr).expect("SELECT 1; SET a 1; SET b 2", "OK; OK; OK")

	queuer := dial(t, p.Addr)
	queuer.expect("MULTI; AUTH reader pass; SELECT 1; EXEC", "OK; QUEUED; QUEUED; OK OK")
	queuer.expect("GET a; GET b; ACL WHOAMI", "1; 2; reader")

	for _, keys := range [][2]string{{"a", "b"}, {"b", "a"}} {
		for _, hold := range []string{"SSUBSCRIBE", "WATCH"} {
			c := dial(t, p.Addr)
			c.exchange([]string{"HELLO", "3"}, []string{hold, keys[0]}, []string{"GET", keys[1]})
			c.expect("SELECT 1; AUTH reader pass; GET a; GET b", "OK; OK; 1; 2")
			c.expect("MULTI; EXISTS "+keys[0]+"; EXEC", "OK; QUEUED; 1")
		}
	}
}
