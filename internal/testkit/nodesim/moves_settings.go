package nodesim

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/tools/clusterconfig"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// The moves of this file change the settings that a cluster keeps.

// settingsMove begins their names.
const settingsMove = "settings-"

func (w *world) configPath(m *machine) string { return filepath.Join(w.root, m.String()+".conf") }

// editFileLocked removes the lines of some settings from a machine's file, and appends others. It also removes the
// settings that a cluster cannot keep: CONFIG REWRITE saves those from the flags, which other moves take away again.
func (w *world) editFileLocked(m *machine, remove []string, pairs ...string) {
	text, _ := os.ReadFile(w.configPath(m)) // It may not exist yet.
	var edited []byte
	for line := range strings.Lines(string(text)) {
		if name, _, _ := strings.Cut(line, " "); isKept(name) && !slices.Contains(remove, name) {
			edited = append(edited, line...)
		}
	}
	for pair := range slices.Chunk(pairs, 2) {
		edited = fmt.Appendln(edited, pair[0], pair[1])
	}
	if w.ledger.guard != nil {
		edited = fmt.Appendln(edited, staffLine)
	}
	w.must(os.WriteFile(w.configPath(m), edited, 0o600))
}

func isKept(name string) bool { return config.IsKeepable(name) || name == keptsettings.Password }

// tuningFlagsLocked must be called at each start of a machine. It returns the flags that a scenario with settings adds.
func (w *world) tuningFlagsLocked(m *machine) []string {
	if w.ledger.tuning == nil {
		return nil
	}
	if m.edit != nil {
		m.edit.started[editedNode{m, m.settings["node-id"]}] = time.Now()
	}
	w.editFileLocked(m, nil)
	return []string{"--config=" + w.configPath(m)}
}

// editedNames are the settings that the operator writes into files and flags.
var editedNames = append(operatorsGroup[:], keptsettings.EvictKeys)

// configure replaces what a machine's file and flags say of editedNames, for its next start. e may be nil.
func (w *world) configure(m *machine, e *edit, asFlags bool, pairs ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m.edit = e
	maps.DeleteFunc(m.settings, func(name, _ string) bool { return slices.Contains(editedNames, name) })
	if !asFlags {
		w.editFileLocked(m, editedNames, pairs...)
		return
	}
	for pair := range slices.Chunk(pairs, 2) { // The flags hide the lines that the file may have.
		m.settings[pair[0]] = pair[1]
	}
}

// ifKept makes a move that needs kept settings. A cluster has none until its upgrade is final.
func ifKept(act func(*world, *machine)) func(*world, *machine) {
	return func(w *world, m *machine) {
		if w.await(2*restartDelay, func() bool { return w.areKeeping(m.shard) }) {
			act(w, m)
		} else if w.undisturbed && m.settings["auto-finalize-upgrade"] != "no" {
			w.violatef("settings not kept: the shard of %s has not agreed on all of them", m)
		}
	}
}

// setEverywhere sends CONFIG SET to both ports of a node and to the proxy. Each time a leader dies meanwhile.
func (w *world) setEverywhere(m *machine) {
	var ways []func() bool
	if m.settings["witness"] != "yes" {
		ways = append(ways, func() bool { return w.setAt(m, m.respAddr(), operatorsGroup) })
		if len(w.shards) == 1 { // With several shards, the standalone port serves only proxies.
			ways = append(ways, func() bool { return w.setAt(m, m.standaloneAddr(), operatorsGroup) })
		}
	}
	if a, shards := w.proxied, w.shards; a != nil {
		ways = append(ways, func() bool { return w.setThroughProxy(a, operatorsGroup, shards) })
	}
	for _, way := range ways {
		w.underFire([]*shard{m.shard}, "CONFIG SET", func() (string, error) {
			if !way() {
				return "", errors.New("it is not acknowledged")
			}
			return "", nil
		})
	}
}

// setByTool runs "redoubt cluster config set", with or without --rewrite.
func (w *world) setByTool(m *machine) {
	parts := w.beginChange(operatorsGroup, w.shards...)
	markTentative := func(is bool) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, c := range parts {
			c.tentative = is
		}
	}
	markTentative(true)
	tool := &clusterconfig.Change{
		UI: terminal.Discard(), Pairs: operatorsGroup.pairs(parts[0].serial), Patience: settleLimit, Rewrite: w.random.IntN(2) == 0,
	}
	w.step(m, "gets cluster config set")
	err := tool.Run(w.ctx, w.admin(m))
	w.notef("%s by the tool: %v", parts[0], err)
	if err != nil && strings.Contains(err.Error(), "nothing was changed") {
		w.endChange(parts, respclient.Value{Kind: respclient.Error, Str: "ERR " + err.Error()}, nil)
	} else {
		w.endChange(parts, respclient.Value{}, err)
	}
	markTentative(false)
	if err != nil && w.undisturbed && !errors.Is(err, clusterconfig.ErrBeyondMemory) { // See limitMemory.
		w.violatef("cluster config set fails: %v", err)
	}
}

// beginEdit returns nil if the shard has no leader.
func (w *world) beginEdit(s *shard, g group) *change {
	var n *cluster.Node
	if lead := w.leader(s); lead != nil {
		n = w.nodeOf(lead)
	}
	if n == nil {
		return nil
	}
	e := &edit{started: make(map[editedNode]time.Time), clusterID: n.Machine().Cluster().ID, index: n.Machine().Index()}
	for _, votes := range n.Voters() {
		if votes {
			e.votersMin++
		}
	}
	c := w.beginChange(g, s)[0]
	w.mu.Lock()
	defer w.mu.Unlock()
	c.edit = e
	return c
}

// restartWith restarts a machine with an edit, and gives its node time to report that.
func (w *world) restartWith(m *machine, e *edit, asFlags bool, pairs ...string) {
	w.stop(m)
	w.configure(m, e, asFlags, pairs...)
	w.start(m)
	w.settle()
	w.inspect(m)
}

// rollout restarts one machine after the other with an edit of its file or of its flags.
type rollout struct {
	minority    bool // it ends after the first machine
	interrupted bool // a CONFIG SET follows the first or the second machine
}

func (o rollout) make(w *world, m *machine) { o.run(w, m) }

// run reports whether a node has shown the edit.
func (o rollout) run(w *world, m *machine) bool {
	s := m.shard
	c := w.beginEdit(s, operatorsGroup)
	if c == nil {
		return false
	}
	machines := append([]*machine{m}, without(w.machinesOn(s), m)...)
	if o.minority {
		machines = machines[:1]
	}
	asFlags, setAfter := w.random.IntN(2) == 0, w.random.IntN(2)
	for i, next := range machines {
		w.restartWith(next, c.edit, asFlags, operatorsGroup.pairs(c.serial)...)
		if lead := w.leader(s); o.interrupted && i == setAfter && lead != nil {
			w.noteWaiting(c, w.inspect(lead))
			w.setAt(lead, lead.respAddr(), operatorsGroup)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.undisturbed && o == (rollout{}) && !c.shown {
		w.violatef("an edit is ignored: all nodes have started with %s", c)
	}
	return c.shown
}

// deletion rolls out an edit, and then deletes its lines. That brings the defaults back, unless CONFIG SET has come
// between the two.
type deletion struct{ afterSet bool }

func (o deletion) make(w *world, m *machine) {
	if !(rollout{}).run(w, m) {
		return
	}
	if lead := w.leader(m.shard); o.afterSet && (lead == nil || !w.setAt(lead, lead.respAddr(), operatorsGroup)) {
		return
	}
	c := w.beginEdit(m.shard, operatorsGroup)
	if c == nil {
		return
	}
	w.stopTheWorld(func() {
		c.serial = 0
		// A recovery may lose the CONFIG SET, and then the deletion counts.
		if o.afterSet && w.undisturbed {
			c.refusal = "the deleted lines have not set the values"
		}
	})
	for _, next := range w.machinesOn(m.shard) {
		w.restartWith(next, c.edit, false)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.undisturbed && !o.afterSet && !c.shown {
		w.violatef("a deletion is ignored: no node has the lines any more, but their values stay")
	}
}

// noteWaiting records that a CONFIG SET must overrule an edit from now on.
func (w *world) noteWaiting(c *change, view *keptsettings.View) {
	if !keeps(view) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range view.State.Reports {
		if serialIn(r.Configured(c.group[0]).Text) == c.serial {
			c.edit.waited = time.Now()
		}
	}
}

// rewriteFiles sends CONFIG REWRITE to machines.
func (w *world) rewriteFiles(machines []*machine) {
	for _, m := range machines {
		_, err := w.admin(m).Do(w.ctx, m.respAddr(), "CONFIG", "REWRITE")
		w.notef("CONFIG REWRITE at %s: %v", m, err)
	}
}

// rewriteThenSet leaves all files with values that are out of date. The next start must not take them for an edit.
func (w *world) rewriteThenSet(m *machine) {
	w.setAt(m, m.respAddr(), operatorsGroup)
	w.rewriteFiles(w.machinesOn(m.shard))
	w.setAt(m, m.respAddr(), operatorsGroup)
	if w.random.IntN(3) > 0 { // Otherwise a later move restarts the nodes.
		w.restartAll(m)
	}
}

// harmfulRule gives a node a limit below the data, and a rule that would evict the clients' keys. The node then leads,
// also just after all nodes have restarted.
type harmfulRule struct {
	emptied bool // the node begins with that configuration; otherwise it is an edit of one node
}

func (o harmfulRule) make(w *world, m *machine) {
	s := m.shard
	if !w.settle() || !w.areKeeping(s) || w.historyOf(s) == "" || !slices.Contains(w.machinesOn(s), m) {
		return
	}
	c := w.beginEdit(s, operatorsGroup)
	if c == nil || c.edit.votersMin < 3 {
		return
	}
	w.stop(m)
	w.stopTheWorld(func() { c.refusal = "only one node has it" })
	serial := strconv.Itoa(c.serial)
	w.configure(m, nil, w.random.IntN(2) == 0, keptsettings.MaxMemory, serial, keptsettings.Samples, serial, keptsettings.EvictKeys, "w:*")
	if o.emptied {
		w.set("bootstrap", "", m) // A cluster that the node began would have the rule in its log.
		w.set("join", addresses(without(w.machinesOn(s), m)...), m)
		w.replaceVolume(m, w.newVolume())
	}
	w.start(m)
	for _, disturb := range []func(*machine){w.askForSnapshot, w.restartAll} {
		w.settle()
		disturb(m)
		w.settle()
		w.perform(cluster.OpTransfer, m)
		time.Sleep(time.Second)
		w.inspect(m)
	}
	// A later move may recover the cluster from this node, which alone is a majority then. So the operator takes the
	// edit back. A new node has made no edit, and runs on with its rule if it has become a member.
	if lead := w.leader(s); o.emptied && lead != nil && w.isMember(m, lead) {
		w.configure(m, nil, false)
	} else {
		w.restartWith(m, nil, false)
	}
}
