package clusterconfig

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// newRule returns the rule of the cache that the change sets, or nil. The nodes themselves refuse an invalid one.
func (c *Change) newRule() (rule *cachekeys.Rule) {
	for pair := range slices.Chunk(c.Pairs, 2) {
		if strings.EqualFold(pair[0], cachekeys.Setting) {
			rule, _ = cachekeys.Parse(strings.Fields(pair[1])...)
		}
	}
	return rule
}

// checkRule refuses a rule that could delete other keys than its author expects. No flag skips this, because each
// doubtful word has a spelling that is not.
func (c *Change) checkRule(ctx context.Context, a *clusterclient.Admin) error {
	rule := c.newRule()
	if rule == nil {
		return nil
	}
	reply, _ := a.Inspect(ctx, a.Addr, "CONFIG", "GET", cachekeys.Setting) // The change would fail there too.
	view, _ := a.SettingsView(ctx, a.Addr)
	// The status advises to repeat a kept value, in order to cancel an edit.
	isKept := keepsRule(view) && reply.Fields()[cachekeys.Setting] == rule.String()
	if doubts := rule.Doubts(databases(ctx, a, a.Addr)); len(doubts) > 0 && !isKept {
		return errors.New(strings.Join(doubts, "\n"))
	}
	return nil
}

func keepsRule(view *keptsettings.View) (kept bool) {
	if view != nil {
		_, kept = view.State.Kept(cachekeys.Setting)
	}
	return kept
}

// dropDoubtfulRule empties a rule among the pairs that undo a change, if CONFIG SET would refuse it and so undo
// nothing. Both rules evict no key.
func (c *Change) dropDoubtfulRule(ctx context.Context, s *session) {
	for pair := range slices.Chunk(s.before, 2) {
		if !strings.EqualFold(pair[0], cachekeys.Setting) || pair[1] == "" {
			continue
		}
		if rule, _ := cachekeys.Parse(strings.Fields(pair[1])...); len(rule.Doubts(databases(ctx, s.admin, s.addr))) > 0 {
			pair[1] = ""
			c.UI.Printf("the former %s of %s has a doubtful word, and is left empty", cachekeys.Setting, s.subject())
		}
	}
}

// databases returns the setting of a node, or the highest value if it does not answer. The change then fails there too.
func databases(ctx context.Context, a *clusterclient.Admin, addr string) int {
	reply, _ := a.Inspect(ctx, addr, "CONFIG", "GET", "databases")
	if n, err := strconv.Atoi(reply.Fields()["databases"]); err == nil {
		return n
	}
	return fsm.DatabasesMax
}

// showCoverage prints which of the present keys the new rule names.
func (c *Change) showCoverage(ctx context.Context, a *clusterclient.Admin, nodes []node) {
	cover := coverage{rule: c.newRule(), began: time.Now()}
	if cover.rule == nil {
		return
	}
	for _, shard := range byShard(nodes) {
		n := shard[lastReachable(shard)]
		if err := cover.addNode(ctx, a, n.addr); err != nil {
			c.addCaveat(fmt.Sprintf("the keys of the new rule could not be counted at %s: %v", n.name, err))
			return
		}
	}
	c.UI.Printf("the rule covers %d of %s now", cover.volatile.count+cover.persistent.count, terminal.Count(cover.all, "key"))
	c.UI.Printf("  %s", cover.volatile.describe("with a TTL"))
	c.UI.Printf("  %s", cover.persistent.describe("without a TTL"))
}

// coverage counts the keys of a rule. Clients go on writing meanwhile, so the counts are not those of one moment.
type coverage struct {
	rule                 *cachekeys.Rule
	began                time.Time
	all                  int
	volatile, persistent keyTally
}

// keyTally has a count of keys and some of their names.
type keyTally struct {
	count int
	// examples has one name for each stem. A few locks among a million pages must not go unseen.
	examples map[string]string
}

const (
	examplesMax     = 8
	exampleBytesMax = 60
	scanCount       = "1000"
)

func (t *keyTally) add(db int, key string) {
	t.count++
	stem := fmt.Sprint(db, " ", key[:max(0, strings.LastIndexAny(key, ":-_"))])
	stem = strings.Map(withoutDigits, stem)
	if _, known := t.examples[stem]; known || len(t.examples) == examplesMax {
		return
	}
	if t.examples == nil {
		t.examples = map[string]string{}
	}
	t.examples[stem] = fmt.Sprintf("%.*q in db%d", exampleBytesMax, key, db)
}

func withoutDigits(r rune) rune {
	if '0' <= r && r <= '9' {
		return -1
	}
	return r
}

func (t *keyTally) describe(kind string) string {
	text := fmt.Sprintf("%d %s", t.count, kind)
	if t.count > 0 {
		text += ", such as " + strings.Join(slices.Sorted(maps.Values(t.examples)), ", ")
	}
	return text
}

func (c *coverage) addNode(ctx context.Context, a *clusterclient.Admin, addr string) error {
	conn, err := clusterclient.Dial(ctx, addr, a.Options)
	if err != nil {
		return err
	}
	defer conn.Close()
	info, err := respclient.Check(conn.Do("INFO", "keyspace"))
	if err != nil {
		return err
	}
	for name, counts := range respclient.ParseInfo(info.Text()) {
		var db, keys int
		if _, err := fmt.Sscanf(name+" "+counts, "db%d keys=%d", &db, &keys); err != nil {
			continue
		}
		c.all += keys
		if !c.rule.Reaches(db) {
			continue
		}
		if err := c.addDatabase(ctx, conn, db); err != nil {
			return err
		}
	}
	return nil
}

func (c *coverage) addDatabase(ctx context.Context, conn *respclient.Conn, db int) error {
	if _, err := respclient.Check(conn.Do("SELECT", strconv.Itoa(db))); err != nil {
		return err
	}
	for cursor := "0"; ctx.Err() == nil; {
		terminal.Waiting(ctx, c.began, "counting the keys of the new rule")
		page, err := respclient.Check(conn.Do("SCAN", cursor, "COUNT", scanCount))
		if err == nil && len(page.Elems) != 2 {
			err = errors.New("the reply of SCAN is malformed")
		}
		if err == nil {
			err = c.addKeys(conn, db, page.Elems[1].Strings())
		}
		if err != nil {
			return err
		}
		if cursor = page.Elems[0].Text(); cursor == "0" {
			return nil
		}
	}
	return ctx.Err()
}

// The replies of PTTL that are no time.
const (
	noTTL = -1
	noKey = -2
)

func (c *coverage) addKeys(conn *respclient.Conn, db int, keys []string) error {
	keys = slices.DeleteFunc(keys, func(key string) bool { return !c.rule.Covers(db, key, true) })
	var calls []byte
	for _, key := range keys {
		calls = respclient.AppendCommand(calls, "PTTL", key)
	}
	if err := conn.SendRaw(calls); err != nil {
		return err
	}
	for _, key := range keys {
		ttl, err := respclient.Check(conn.Receive())
		switch {
		case err != nil:
			return err
		case ttl.Int == noKey:
		case ttl.Int != noTTL:
			c.volatile.add(db, key)
		case c.rule.Has(db, key):
			c.persistent.add(db, key)
		}
	}
	return nil
}
