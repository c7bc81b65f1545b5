package nodesim

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// A cluster keeps its settings in its log (docs/adr/0093). A client called the tuner reads them at one node after the
// other, and changes two of them with CONFIG SET. The operator changes two others (moves_settings.go). Each change has
// a serial number, which is part of its values. So each read names the change that it shows, and settings_check.go
// judges whether the node may still show that change. The deletion of the lines is a change with the serial 0.

// group is two settings that always change together.
type group [2]string

var (
	tunersGroup    = group{keptsettings.LFUFactor, "min-replicas-max-lag"}
	operatorsGroup = group{keptsettings.MaxMemory, keptsettings.Samples}
)

const (
	// firstSerial is above the defaults of those settings.
	firstSerial = 100
	// ampleBytes is added to the serial in maxmemory. The data never reach such a limit, so no key may be evicted.
	ampleBytes  = 1 << 30
	tunerPeriod = 700 * time.Millisecond
)

// pairs returns the arguments of CONFIG SET for a change.
func (g group) pairs(serial int) (pairs []string) {
	for _, name := range g {
		value := serial
		if name == keptsettings.MaxMemory {
			value += ampleBytes
		}
		pairs = append(pairs, name, strconv.Itoa(value))
	}
	return pairs
}

// serialIn returns the serial of the change that has made a value, or 0 for a default.
func serialIn(value string) int {
	number, _ := strconv.Atoi(value)
	if serial := number % ampleBytes; serial >= firstSerial {
		return serial
	}
	return 0
}

// tuning is what the tuner and the operator have done to the settings. world.mu guards it.
type tuning struct {
	// busy is held during a round of the tuner, and by whoever needs the tuner to rest.
	busy    chan struct{}
	serials int
	changes []*change
	reads   int
}

func newTuning() *tuning { return &tuning{busy: make(chan struct{}, 1)} }

// holdTuner waits for the tuner's round to end, and keeps the next one from beginning until resume is called.
func (w *world) holdTuner() (resume func()) {
	w.ledger.tuning.busy <- struct{}{}
	return func() { <-w.ledger.tuning.busy }
}

// beginChange records that a change is about to be sent to some shards. The result has an element for each of them.
func (w *world) beginChange(g group, shards ...*shard) (parts []*change) {
	histories := make(map[*shard]string)
	for _, s := range shards {
		histories[s] = w.historyOf(s)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	serial := firstSerial + w.ledger.tuning.serials
	w.ledger.tuning.serials++
	for _, s := range shards {
		parts = append(parts, &change{shard: s, group: g, serial: serial, sent: time.Now(), sentIn: histories[s]})
	}
	w.ledger.tuning.changes = append(w.ledger.tuning.changes, parts...)
	return parts
}

// endChange records the outcome of a change.
func (w *world) endChange(parts []*change, reply respclient.Value, err error) {
	for _, c := range parts {
		history := w.historyOf(c.shard)
		w.mu.Lock()
		switch {
		case isUnknown(reply, err):
		case reply.IsError():
			c.refusal = reply.Str
			if c.shown {
				w.violatef("a setting changed though refused: %s was shown, and then got %q", c, c.refusal)
			}
		case history != "" && history == c.sentIn:
			w.noteInEffectLocked(c, history)
		}
		w.mu.Unlock()
	}
}

// historyOf returns the history that all running nodes of a shard serve, or "" if a client could meet another one.
func (w *world) historyOf(s *shard) (history string) {
	for _, m := range w.machinesOn(s) {
		n := w.nodeOf(m)
		if n == nil {
			continue
		}
		switch own := w.historyAt(m, n); {
		case history == "":
			history = own
		case own != "" && own != history:
			return ""
		}
	}
	return history
}

func (w *world) startTuner(seed uint64) {
	shards, a := w.shards, w.proxied // Only the scenario's goroutine may read these fields.
	w.running.Go(func() { w.runTuner(rand.New(rand.NewPCG(seed, 9)), shards, a) })
}

func (w *world) runTuner(random *rand.Rand, shards []*shard, a *proxied) {
	for tick.Wait(w.ctx, tunerPeriod) {
		on := w.machinesOn(shards[random.IntN(len(shards))])
		if len(on) == 0 {
			continue
		}
		m, resume := on[random.IntN(len(on))], w.holdTuner()
		switch way := random.IntN(4); {
		case w.ledger.guard != nil && random.IntN(3) == 0:
			w.changeAccess(m, a, shards, random)
		case way == 0:
			w.inspect(m)
		case way == 1 && a != nil:
			w.setThroughProxy(a, tunersGroup, shards)
		default:
			w.setAt(m, []string{m.respAddr(), m.standaloneAddr()}[way%2], tunersGroup)
		}
		resume()
	}
}

// setAt sends CONFIG SET to a port of a machine, and reports whether that was acknowledged. It looks at the settings
// first, because the change would hide that an earlier one was lost.
func (w *world) setAt(m *machine, addr string, g group) bool {
	w.inspect(m)
	c := w.dialKeeper(m, addr)
	if c == nil {
		return false
	}
	defer c.Close()
	parts := w.beginChange(g, m.shard)
	reply, err := c.Do(append([]string{"CONFIG", "SET"}, g.pairs(parts[0].serial)...)...)
	w.notef("%s at %s: %s %v", parts[0], addr, reply.Str, err)
	w.endChange(parts, reply, err)
	return err == nil && !reply.IsError()
}

// dialKeeper returns nil unless the node knows that its cluster keeps the settings. CONFIG SET might change any other
// node alone.
func (w *world) dialKeeper(m *machine, addr string) *respclient.Conn {
	c, n := w.dialAt(m, addr)
	if c != nil && !keeps(&keptsettings.View{State: n.Machine().KeptSettings()}) {
		_ = c.Close()
		return nil
	}
	return c
}

// setThroughProxy is setAt for all shards.
func (w *world) setThroughProxy(a *proxied, g group, shards []*shard) bool {
	if !w.areKeeping(shards...) {
		return false
	}
	c := a.newConn()
	defer c.close()
	parts := w.beginChange(g, shards...)
	reply := c.exchange([][]string{append([]string{"CONFIG", "SET"}, g.pairs(parts[0].serial)...)}, func() {})[0]
	w.notef("%s at the proxy: %s", parts[0], reply.Str)
	w.endChange(parts, reply, nil)
	return !reply.IsError()
}

// keeps reports whether a view is of a cluster whose upgrade is final, and whose members have agreed on all values.
func keeps(view *keptsettings.View) bool {
	return view != nil && view.State != nil && view.State.Always && len(view.State.Values) == len(keptsettings.All)
}

// areKeeping reports whether each of the shards has a leader that keeps its settings.
func (w *world) areKeeping(shards ...*shard) bool {
	return !slices.ContainsFunc(shards, func(s *shard) bool {
		lead := w.leader(s)
		return lead == nil || !keeps(w.inspect(lead))
	})
}

// inspect reads and judges the settings of a machine's node. It returns nil unless the node claims to be up to date.
func (w *world) inspect(m *machine) *keptsettings.View {
	view, _ := w.readSettings(m)
	return view
}

// readSettings is inspect, and also returns the values of CONFIG GET.
func (w *world) readSettings(m *machine) (*keptsettings.View, map[string]string) {
	c, n := w.dial(m)
	if c == nil {
		return nil, nil
	}
	defer c.Close()
	r := reading{machine: m, conn: c, asked: time.Now(), history: w.historyAt(m, n), clusterID: n.Machine().Cluster().ID}
	view, err := w.admin(m).SettingsView(w.ctx, m.respAddr())
	if err != nil || view == nil || view.Behind || r.history == "" {
		return nil, nil
	}
	r.kept = keeps(view)
	if r.values = keepableValues(c); r.values == nil || w.nodeOf(m) != n || w.historyAt(m, n) != r.history {
		return nil, nil
	}
	w.noteWitnesses(m.shard)
	w.judge(r)
	if r.kept {
		w.checkNoEviction(m, c)
		w.checkOrigins(m, view.State)
		w.notePassword(r, view.State)
	}
	return view, r.values
}

// keepableValues returns what CONFIG GET says of all settings that a cluster can keep, or nil.
func keepableValues(c *respclient.Conn) map[string]string {
	reply, err := respclient.Check(c.Do(append([]string{"CONFIG", "GET"}, keptsettings.Names...)...))
	if err != nil {
		return nil
	}
	values := make(map[string]string)
	for pair := range slices.Chunk(reply.Strings(), 2) {
		values[pair[0]] = pair[1]
	}
	return values
}

func (w *world) checkNoEviction(m *machine, c *respclient.Conn) {
	reply, err := respclient.Check(c.Do("INFO", "stats"))
	if err == nil && !strings.Contains(reply.Str, "\nevicted_keys:0\r") {
		w.violatef("evicted by a rule that the log has not had: %s counts evicted keys", m)
	}
}

// checkOrigins requires that only the operator's edits count as edits. After a loss of the log's end, a line of CONFIG
// REWRITE may count too, so this applies only to an undisturbed scenario.
func (w *world) checkOrigins(m *machine, state *keptsettings.State) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, origin := range state.Origins {
		isEdit := func(c *change) bool { return c.edit != nil && c.serial == serialIn(state.Values[name].Text) }
		if w.undisturbed && name != keptsettings.Password && origin.Op == keptsettings.OpEdit && !slices.ContainsFunc(w.ledger.tuning.changes, isEdit) {
			w.violatef("an edit that nobody has made: %s has %s from %s", m, name, origin.By)
		}
	}
}

// checkSettings requires that all members of a shard that keeps its settings end with the same values.
func (w *world) checkSettings() {
	if w.ledger.tuning == nil {
		return
	}
	defer w.holdTuner()()
	for _, s := range w.shards {
		var differs string
		if !w.await(restartDelay, func() bool { differs = w.compareSettings(s); return differs == "" }) {
			w.violatef("settings differ: %s", differs)
		}
	}
}

// compareSettings describes a member that is up to date and has other values than its leader, or returns "".
func (w *world) compareSettings(s *shard) string {
	lead, want := w.leader(s), w.valuesOfLeader(s)
	if lead == nil || want == nil {
		return ""
	}
	for _, m := range without(w.machinesOn(s), lead) {
		if view, got := w.readSettings(m); view != nil && w.isMember(m, lead) && !maps.Equal(got, want) {
			return fmt.Sprintf("%s has %v, and its leader %v", m, got, want)
		}
	}
	return ""
}

// valuesOfLeader returns nil unless a shard has a leader that keeps its settings.
func (w *world) valuesOfLeader(s *shard) map[string]string {
	if lead := w.leader(s); lead != nil {
		if view, values := w.readSettings(lead); keeps(view) {
			return values
		}
	}
	return nil
}

// noteConfigurations must be called when a node stores entries. A smaller cluster needs fewer nodes for an edit.
func (w *world) noteConfigurations(s *shard, entries []*raft.Log) {
	for _, entry := range entries {
		if w.ledger.tuning != nil && entry.Type == raft.LogConfiguration {
			isNoVoter := func(server raft.Server) bool { return server.Suffrage != raft.Voter }
			w.noteVoters(s, entry.Index, len(slices.DeleteFunc(raft.DecodeConfiguration(entry.Data).Servers, isNoVoter)))
		}
	}
}

func (w *world) noteVoters(s *shard, index uint64, voters int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range w.ledger.tuning.changes {
		if c.shard == s && c.edit != nil && index > c.edit.index {
			c.edit.votersMin = min(c.edit.votersMin, voters)
		}
	}
}
