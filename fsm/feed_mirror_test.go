package fsm

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/script"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/feedmirror"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var feedSeeds = flag.Uint64("feed-seeds", 0, "how many random programs the tests of feeds run, instead of the usual number")

// seedsOfFeeds runs a test for each seed.
func seedsOfFeeds(t *testing.T, short, full uint64, test func(t *testing.T, seed uint64)) {
	n := testenv.Size(short, full)
	if *feedSeeds != 0 {
		n = *feedSeeds
	}
	for seed := range n {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, seed) })
	}
}

// consumer follows a feed as docs/build/FEEDS.md tells it to.
type consumer struct {
	*feedmirror.Mirror
	feed string
	last map[string]string // the ID up to which it has read each stream
	// count limits how many records it reads at a time. Only a slow consumer may get a gap.
	count     int
	needsScan bool
	// pages is set if it uses FEED READ, whose positions are then in last.
	pages bool
	seen  func(r feedmirror.Record) (keep bool)
}

func newConsumer(t testing.TB, feed string) *consumer {
	c := &consumer{Mirror: feedmirror.New(), feed: feed, last: map[string]string{}}
	c.Scratch = newScratch(t)
	c.AddToFilter = func(dump string, items []string) string {
		c.Scratch(0, "RESTORE", "k", "0", dump, "REPLACE")
		c.Scratch(0, append([]string{"BF.MADD", "k"}, items...)...)
		return c.Scratch(0, "DUMP", "k").Str
	}
	return c
}

// newScratch makes its machine at the first call, since most consumers need none.
func newScratch(t testing.TB) feedmirror.Scratch {
	var m *machine
	return func(seed uint64, args ...string) respclient.Value {
		if m == nil {
			m = newMachine()
			applyNext(t, m, rawEntry(EntryInit, testTime, genesis(t, 1)))
		}
		rec, header := &replytest.Recorder{}, AppendEntryHeader(nil, EntryHeader{Kind: EntryCalls, Time: testTime, Seed: seed})
		testenv.Must(t, m.Apply(m.Index()+1, command.AppendCall(header, 0, words(args...)), []Target{{Units: 1, Reply: rec}}))
		got, _ := rec.Take()
		return got[0]
	}
}

// physical runs reads that also see what has expired, because a feed reports that only when it is removed.
func physical(m *machine, db int) feedmirror.Do {
	return func(args ...string) respclient.Value {
		defer func(now int64) { m.core.Now = now }(m.core.Now)
		m.core.Now = 0
		c, rec := callOf(args...), &replytest.Recorder{}
		c.DB = db
		m.View([]command.Call{c}, command.ReadOptions{NoTouch: true}, rec)
		vs, _ := rec.Take()
		return vs[0]
	}
}

// head returns the name of the feed's stream at a machine, and its last ID.
func (c *consumer) head(m *machine) (stream, last string) {
	info := viewCall(m, "FEED", "INFO", c.feed).Fields()
	return info["stream"], info["last-id"]
}

// restart begins empty at the end of the streams.
func (c *consumer) restart(machines ...*machine) {
	c.Restart()
	c.needsScan = !c.pages
	for _, m := range machines {
		stream, last := c.head(m)
		c.last[stream] = last
		if c.pages {
			c.last[stream] += "/scan"
		}
	}
}

// read applies the next records, and reports whether they were the last.
func (c *consumer) read(m *machine) (done bool, err error) {
	if c.pages {
		return c.readBatch(m)
	}
	stream, last := c.head(m)
	if c.last[stream] == "" {
		c.last[stream] = "0"
	}
	v := viewCall(m, "XREAD", "COUNT", fmt.Sprint(c.count), "STREAMS", stream, c.last[stream])
	switch {
	case c.count > 0 && strings.HasPrefix(v.Str, "FEEDGAP"):
		c.restart(m)
		return false, nil
	case v.IsError():
		return false, errors.New(v.Str)
	case len(v.Elems) == 0:
		return true, nil
	}
	for _, entry := range v.Elems[0].Elems[1].Elems {
		if err := c.apply(m, stream, entry); err != nil {
			return false, err
		}
	}
	return c.last[stream] == last, nil
}

func (c *consumer) apply(m *machine, stream string, entry respclient.Value) error {
	r, err := feedmirror.Parse(entry)
	if after := c.last[stream]; err == nil && after != "0" && !r.Follows(after, "") {
		return fmt.Errorf("%v names %s as its predecessor, not %s", r, r.Prev, after)
	}
	r.Stream, c.last[stream] = stream, r.ID
	if err != nil || c.seen != nil && !c.seen(r) {
		return err
	}
	if err := c.Apply(r); err != nil || r.Op != "stale" {
		return err
	}
	fetched, err := feedmirror.Parse(physical(m, r.DB)("FEED", "GET", c.feed, r.Key))
	fetched.Stream = stream
	return errors.Join(err, c.ApplyFetched(fetched))
}

// check reads on, and compares the mirror with the data if it should equal them.
func (c *consumer) check(m *machine) error {
	done, err := c.read(m)
	for db := 0; err == nil && done && c.Complete() && db < len(m.core.DBs); db++ {
		err = c.Compare(db, physical(m, db), 0)
	}
	return err
}

// fedFleet is a fleet whose leader has consumers, which are checked after every entry.
type fedFleet struct {
	*fleet
	rng       *rand.Rand
	consumers []*consumer
	budgeted  bool
	backup    []byte
	seen      map[string]bool // the ops and causes of records, and the kinds of rollback
}

func newFedFleet(t testing.TB, v *vocabulary, seed uint64, seen map[string]bool) *fedFleet {
	stopScriptsEarly(t)
	ff := &fedFleet{fleet: newFleet(t, v), rng: rand.New(rand.NewPCG(seed, 38)), seen: seen}
	ff.follow("patches", "WHOLE 0 MAXBYTES 32mb CALLS").seen = func(r feedmirror.Record) bool {
		ff.note("      %v", r)
		seen[r.Op], seen[r.Cause] = true, true
		return true
	}
	switch seed % 3 { // OLD makes the feeds look at keys earlier, so some programs must do without.
	case 0:
		ff.follow("usual", "OLD MAXBYTES 32mb")
	case 1:
		some := ff.follow("some", "PREFIX 2 a c DB 0 OLD WHOLE 24 MAXBYTES 32mb")
		some.Covers = func(k feedmirror.Key) bool {
			return k.DB == 0 && (strings.HasPrefix(k.Name, "a") || strings.HasPrefix(k.Name, "c"))
		}
	}
	slow := ff.follow("small", "MAXBYTES 64kb MAXAGE 50 WHOLE 100")
	slow.count = 1 + ff.rng.IntN(6)
	slow.restart(ff.leader)
	slow.needsScan = false
	ff.do("FEED SCAN small")
	ff.consumers = append(ff.consumers, newPager(t, "patches", 1+int(seed%3), ff.leader))
	ff.consumers = append(ff.consumers, newPager(t, "small", slow.count, ff.leader))
	ff.do("FEED CREATE f MAXBYTES 64kb") // for the vocabulary, which may drop it
	ff.do("XGROUP CREATE " + fedStream + " g 0")
	ff.budgeted = ff.rng.IntN(2) == 0
	if ff.budgeted {
		ff.apply(EntryBudget, toJSON(t, Budget{Peak: ff.leader.Memory() + 48<<20}))
	}
	ff.applied = func() {
		for _, c := range ff.consumers {
			if err := c.check(ff.leader); err != nil {
				ff.fatal("feed %s: %v", c.feed, err)
			}
		}
	}
	return ff
}

func (ff *fedFleet) follow(name, options string) *consumer {
	ff.do("FEED CREATE " + name + " " + options)
	c := newConsumer(ff.t, name)
	ff.consumers = append(ff.consumers, c)
	return c
}

func (fl *fleet) do(line string) respclient.Value {
	fl.note("  %.200s", line)
	return fl.apply(EntryCalls, command.AppendCall(nil, 0, splitWords(line)), 1)[0]
}

// fillers give a key a value that the commands of a group can work on.
var fillers = map[string][]string{
	"string":      {"SET # 10", "SET # text PX 30", "SETRANGE # 40000 long"},
	"bitmap":      {"SET # foobar", "SETBIT # 400000 1"},
	"hyperloglog": {"PFADD # a b c", "PFADD # " + strings.Join(countedArgs("e#", 2000), " ")},
	"list":        {"RPUSH # a b c a 1 2 3 a b c", "RPUSH # a", "RPUSH # " + strings.Join(countedArgs("a #", 150), " ")},
	"hash":        {"HSET # a 1 b 2 c 3 f v f1 1 f2 2", "HSETEX # PX 20 FIELDS 3 a 1 f v f1 1", "HSET # long " + strings.Repeat("v", 70), "HSET # " + strings.Join(countedArgs("f# #", 140), " ")},
	"set":         {"SADD # a b c d", "SADD # 1 2 3", "SADD # " + strings.Join(countedArgs("e# #", 100), " ")},
	"sorted-set":  {"ZADD # 1 a 2 b 3 c 4 d", "ZADD # 0 a 0 b 0 c", "ZADD # " + strings.Join(countedArgs("# e#", 200), " ")},
	"geo":         {"GEOADD # 13.361389 38.115556 Palermo 15.087269 37.502669 Catania"},
	"stream":      {"XADD # 1-1 a 1", "XADD # 2-1 a 1", "XADD # 3-* a 1", "XGROUP CREATE # g 0 MKSTREAM", "XREADGROUP GROUP g c STREAMS # >"},
	"json":        {`JSON.SET # $ {"a":[1,2,3],"b":{"a":1,"b":"x","c":[true]},"c":"text","n":1.5}`, `JSON.SET # $ [1,[2,3],{"a":[]},"s",true]`},
	"bloom":       {"BF.MADD # a b", "BF.RESERVE # 0.1 2"},
	"cuckoo":      {"CF.ADD # a"},
	"cms":         {"CMS.INITBYDIM # 10 2", "CMS.INITBYDIM # 9000 2"},
	"topk":        {"TOPK.RESERVE # 3"},
	"tdigest":     {"TDIGEST.CREATE #"},
	"timeseries":  {"TS.CREATE # CHUNK_SIZE 48 RETENTION 25 UNCOMPRESSED", "TS.ADD # 7 1", "TS.ADD # 21 2", "TS.CREATERULE a # AGGREGATION sum 10"},
}

// busyGroups lists the groups that programs take turns at, and those with many patches more often.
var busyGroups = strings.Fields("list hash timeseries stream string sorted-set json set hyperloglog bitmap hash bloom list stream " +
	"geo cuckoo hash cms json topk tdigest")

// writesOf returns a vocabulary with the writes of one group, and fewer of other commands that change keys.
func (v *vocabulary) writesOf(group string) *vocabulary {
	part := *v
	part.names = nil
	for _, name := range v.names {
		if s := testTable().Get(name); s.Group == group && s.Is(command.Write) {
			part.names = append(part.names, name)
		}
	}
	for len(part.names) < 50 {
		part.names = append(part.names, part.names...)
	}
	part.names = append(part.names, strings.Fields("del rename copy move pexpire persist set restore sort flushdb swapdb type")...)
	return &part
}

func (ff *fedFleet) fill(group string, keys ...string) {
	for _, key := range keys {
		for _, line := range fillers[group] {
			if ff.rng.IntN(3) > 0 {
				ff.do(strings.Replace(line, "#", key, 1))
			}
		}
	}
}

// runsCalls is a script whose arguments are calls, each after its length. With a key it then exceeds a limit.
const runsCalls = `local at = 1
	while at <= #ARGV do
		redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
		at = at + ARGV[at] + 1
	end
	while KEYS[1] do end`

// stopScriptsEarly makes an endless script cheap.
func stopScriptsEarly(t testing.TB) {
	was := script.Limits
	t.Cleanup(func() { script.Limits = was })
	script.Limits.Steps = 20_000
}

func scriptOf(calls []command.Call, rollsBack bool) command.Call {
	args := []string{"EVAL", runsCalls, "0"}
	if rollsBack {
		args = []string{"EVAL", runsCalls, "1", "a"}
	}
	for _, c := range calls {
		args = append(args, fmt.Sprint(len(c.Args)))
		for _, arg := range c.Args {
			args = append(args, string(arg))
		}
	}
	return callOf(args...)
}

// unit logs calls as one transaction, in which some may be scripts, and which may be rolled back in part or as a whole.
func (ff *fedFleet) unit(calls []command.Call) {
	var txn []command.Call
	for len(calls) > 0 {
		n := 1 + ff.rng.IntN(len(calls))
		how := ff.rng.IntN(6)
		for _, c := range calls[:n] {
			ff.note("    %s %s", []string{"rolled back:", "script:", "script:", "", "", ""}[how], quotedCall(&c))
		}
		if how < 3 {
			txn = append(txn, scriptOf(calls[:n], how == 0))
		} else {
			txn = append(txn, calls[:n]...)
		}
		calls = calls[n:]
	}
	if ff.budgeted && ff.rng.IntN(5) == 0 {
		ff.note("    too large")
		txn = append(txn, callOf("BF.RESERVE", "huge", "0.01", "200000000"))
	}
	ff.now++
	reply := replytest.Render(ff.apply(EntryCalls, command.AppendTxn(nil, nil, txn), 1)[0])
	for _, text := range []string{"EXECABORT", "nothing stays"} {
		ff.seen[text] = ff.seen[text] || strings.Contains(reply, text)
	}
}

func (ff *fedFleet) calls(p *program, n int) (calls []command.Call) {
	for range n {
		if c := ff.call(p); c.Spec != nil && !nodeLocal[c.Spec.Name] && !c.Spec.Is(command.NoMulti) {
			calls = append(calls, c)
		}
	}
	return calls
}

// event does what programs lack, and what the leader and the consumers would do.
func (ff *fedFleet) event(p *program) {
	switch ff.rng.IntN(40) {
	case 0:
		back := []command.Call{callOf("LPUSH", "a", "back"), callOf("PEXPIRE", "a", "100")}
		ff.apply(EntryPutBack, appendPutBackEntry(nil, ff.leader.Index(), command.AppendTxn(nil, nil, back)))
	case 1:
		ff.restoreBackup()
	case 2:
		ff.runImport(p)
	case 3:
		ff.apply(EntryFeeds, toJSON(ff.t, FeedStep{Break: true}))
	case 4:
		ff.do("FT.CREATE index PREFIX 2 a b SCHEMA a TAG")
		ff.do("FT.DROPINDEX index DD")
	case 5, 6:
		ff.consumers[ff.rng.IntN(len(ff.consumers))].restart(ff.leader)
	case 7, 8, 9:
		ff.step(&program{rest: []byte{opSnapshot, byte(ff.rng.IntN(3))}})
	case 10, 11:
		ff.do([]string{"BLPOP a b 0", "BLMOVE b a LEFT RIGHT 0", "BZPOPMIN a 0", "XREADGROUP GROUP g c BLOCK 0 STREAMS " + fedStream + " >"}[ff.rng.IntN(4)])
	}
	for _, c := range ff.consumers {
		if c.needsScan {
			c.needsScan = ff.do("FEED SCAN " + c.feed).IsError()
		}
	}
	if ff.leader.FeedsDue(ff.now) {
		ff.apply(EntryFeeds, toJSON(ff.t, FeedStep{Keys: 1 + ff.rng.IntN(3)}))
	}
}

// restoreBackup goes back to the data of its last call.
func (ff *fedFleet) restoreBackup() {
	backup := ff.backup
	ff.backup = backupOf(ff.t, ff.leader)
	if backup == nil {
		backup = ff.backup
	}
	id := ff.leader.Index()
	for _, s := range []RestoreStep{{Op: RestoreBegin, Bytes: int64(len(backup))}, {Op: RestorePart}, {Op: RestoreEnd}} {
		s.ID = id
		body, err := AppendRestore(nil, s)
		testenv.Must(ff.t, err)
		if s.Op == RestorePart {
			body = append(body, backup...)
		}
		ff.apply(EntryRestore, body)
	}
}

// runImport imports a few calls. Its full copy may start over, or never end.
func (ff *fedFleet) runImport(p *program) {
	step := ImportStep{Begin: &ImportSource{Host: "source", Port: 1}, Replace: true}
	for left := 1 + ff.rng.IntN(5); left >= 0; left-- {
		step.End = left == 0
		body, err := AppendImport(nil, &step)
		testenv.Must(ff.t, err)
		ff.note("  import %+v", step)
		for _, c := range ff.calls(p, 4) {
			if c.Spec.Is(command.Write) && !c.Spec.Is(command.Blocking) {
				ff.note("    %s", quotedCall(&c))
				body = command.AppendCall(body, c.DB, c.Args)
			}
		}
		ff.apply(EntryImport, body)
		ff.apply(EntryFeeds, toJSON(ff.t, FeedStep{Keys: 1}))
		if im := ff.leader.Import(); im != nil {
			step = ImportStep{ID: im.ID, Step: im.Step, Flush: ff.rng.IntN(6) == 0}
			step.Position.Synced = !step.Flush && (im.Synced || ff.rng.IntN(2) == 0)
		}
	}
}

// end lets every consumer catch up, so that each is compared at least once.
func (ff *fedFleet) end() {
	for round := 0; slices.ContainsFunc(ff.consumers, func(c *consumer) bool { return !c.Complete() }); round++ {
		if round == 100 {
			ff.fatal("a scan does not end")
		}
		for _, c := range ff.consumers {
			c.count = min(c.count, 1) * 1000
			if c.needsScan {
				c.needsScan = ff.do("FEED SCAN " + c.feed).IsError()
			}
		}
		// SCANRATE goes by log time, which a program may have moved far ahead.
		ff.now = max(ff.now, ff.leader.core.Now) + 1000
		ff.apply(EntryFeeds, toJSON(ff.t, FeedStep{Keys: 100}))
	}
	ff.finish()
	for _, name := range []string{"small", "f"} { // This covers the index of bytes, which a snapshot does not have.
		ff.compareViews(false, func(m *machine, r command.Reply) bool {
			return m.View(callsOf("FEED INFO "+name), command.ReadOptions{}, r)
		})
	}
}

// After every entry, a mirror that is built from records alone equals the data, and all replicas agree.
func TestFeedMirrorsRandomPrograms(t *testing.T) {
	all, seen := newVocabulary(t), map[string]bool{}
	seedsOfFeeds(t, 5, 200, func(t *testing.T, seed uint64) {
		group := busyGroups[seed%uint64(len(busyGroups))]
		ff := newFedFleet(t, all, seed, seen)
		ff.fill(group, fuzzKeys...)
		writes := all.writesOf(group)
		for n := range uint64(programOpsMax) {
			p := &program{rest: randomProgram(seed<<6 | n)}
			ff.v = []*vocabulary{writes, writes, writes, writes, all}[ff.rng.IntN(5)]
			switch ff.rng.IntN(8) {
			case 0:
				ff.fill(group, fuzzKeys[ff.rng.IntN(len(fuzzKeys))])
			case 1, 2, 3:
				ff.unit(ff.calls(p, 2+ff.rng.IntN(10)))
			default:
				ff.step(p)
			}
			ff.event(p)
		}
		ff.end()
	})
	for _, what := range []string{
		"put", "patch", "ttl", "del", "flush", "scan-end", "expired", "evicted", "put-back", "restore", "import", "recovery",
		"EXECABORT", "nothing stays",
	} {
		if !seen[what] && !t.Failed() {
			t.Errorf("no program has led to %q", what)
		}
	}
}

// The behaviour scripts call every command in the situations that it needs. Odd seeds join their calls into units.
func TestFeedMirrorsBehaviourScripts(t *testing.T) {
	all := newVocabulary(t)
	programs := scriptPrograms(all)
	seedsOfFeeds(t, 6, uint64(2*len(programs)), func(t *testing.T, seed uint64) {
		ff := newFedFleet(t, all, seed/2+seed/uint64(2*len(programs)), map[string]bool{})
		at := int(seed/2) * testenv.Size(37, 1)
		if *feedSeeds != 0 {
			at = int(seed / 2)
		}
		at %= len(programs)
		for p := (&program{rest: programs[at]}); seed%2 == 0 && len(p.rest) > 0; {
			ff.step(p)
		}
		for rest := all.script[at*programOpsMax : min((at+1)*programOpsMax, len(all.script))]; seed%2 == 1 && len(rest) > 0; {
			var calls []command.Call
			n := min(1+ff.rng.IntN(5), len(rest))
			for _, c := range rest[:n] {
				calls = append(calls, ff.calls(&program{rest: all.appendCall(nil, c)[1:]}, 1)...)
			}
			ff.unit(calls)
			rest = rest[n:]
		}
		ff.end()
	})
}

// The proof is worth something only if it notices the loss of any one record.
func TestFeedMirrorMissesADroppedRecord(t *testing.T) {
	lines := []string{
		"SET s a", "APPEND s b", "PEXPIRE s 900", "HSET h a 1", "HPEXPIRE h 900 FIELDS 1 a", "RPUSH l a b", "LPOP l",
		"ZADD z 1 a", "ZINCRBY z 1 a", "XADD x 1 a b", "XADD x 2 a b", "BF.ADD b x", "BF.ADD b y", "CF.ADD c x",
		"JSON.SET j $ [1]", "JSON.ARRAPPEND j $ 2", "SADD t a", "SADD t b", "DEL t", "FLUSHALL",
	}
	for dropped := range len(lines) + 1 {
		f, c, n := newFed(t, "WHOLE 0"), newConsumer(t, "f"), 0
		c.seen = func(feedmirror.Record) bool { n++; return n != dropped }
		caught := slices.IndexFunc(lines, func(line string) bool {
			f.do(line)
			return c.check(f.m) != nil
		})
		if caught != dropped-1 {
			t.Errorf("record %d was dropped, and the mirror differed after command %d", dropped, caught+1)
		}
	}
}
