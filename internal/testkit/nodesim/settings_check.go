package nodesim

import (
	"fmt"
	"slices"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// change is a CONFIG SET of a group in one shard, or an edit of the nodes' configurations. world.mu guards it.
type change struct {
	shard  *shard
	group  group
	serial int
	sent   time.Time
	sentIn string // the history, or ""
	edit   *edit  // nil for CONFIG SET
	// refusal says why the change may never take effect, or is empty.
	refusal string
	// tentative is set while a tool may still take the change back.
	tentative bool
	shown     bool

	// inEffect is when the change was acknowledged or first shown, and history is where. Both are zero until then.
	inEffect time.Time
	history  string
	// witness is a key that was written later in that history. Its number is above keysMade. A history that has the key
	// has the change too, so the change is excused only if that write is lost.
	witness  string
	keysMade int
}

func (c *change) String() string { return fmt.Sprint("change ", c.serial, " of ", c.group[0]) }

// edit is what is special about a change in the files or flags.
type edit struct {
	// started has the time at which each node last started with the edit.
	started map[editedNode]time.Time
	// clusterID and index say where the log was at the beginning. votersMin is the fewest voters that it has had since.
	clusterID string
	index     uint64
	votersMin int
	// waited is when the log was seen to have a report of the edit. It may be zero.
	waited time.Time
}

// editedNode is a node that has read a machine's edit. If names are swapped, two voters read the same file.
type editedNode struct {
	machine *machine
	id      string
}

// hasMajority reports whether a majority of the voters may have started with the edit since a moment.
func (e *edit) hasMajority(since time.Time, clusterID string) bool {
	starts := 0
	for _, at := range e.started {
		if !at.Before(since) {
			starts++
		}
	}
	if clusterID != e.clusterID { // The survivor of a recovery is the only voter.
		return starts > 0
	}
	return starts > e.votersMin/2
}

// replaces reports whether a log that has c can no longer show another change. earlier is nil for the defaults.
func (c *change) replaces(earlier *change, r reading) bool {
	if earlier == nil {
		return true
	}
	precedes := func(t time.Time) bool { return !t.IsZero() && t.Before(c.sent) }
	e := earlier.edit
	if e == nil {
		return precedes(earlier.inEffect)
	}
	// A log that has lost its end may get an edit for the second time.
	wasLogged := earlier.sentIn == r.history && (precedes(earlier.inEffect) || precedes(e.waited))
	return wasLogged || c.edit == nil && !e.hasMajority(c.sent, r.clusterID)
}

// reading is the answer of a node that has claimed to be up to date.
type reading struct {
	machine            *machine
	conn               *respclient.Conn // is still open
	asked              time.Time
	history, clusterID string
	kept               bool
	values             map[string]string
}

func (w *world) noteInEffectLocked(c *change, history string) {
	if c.inEffect.IsZero() {
		c.inEffect, c.history, c.keysMade = time.Now(), history, w.ledger.keysMade
	}
}

// noteWitnesses gives a witness to the changes of a shard that have none yet.
func (w *world) noteWitnesses(s *shard) {
	history := w.historyOf(s)
	w.mu.Lock()
	defer w.mu.Unlock()
	if history == "" || s.newest == nil || history != w.historyLocked(s.newest.clusterID) {
		return
	}
	for _, c := range w.ledger.tuning.changes {
		if c.shard == s && c.history == history && c.witness == "" && s.newest.key > keyName(c.keysMade) {
			c.witness = s.newest.key
		}
	}
}

// owed returns the last change of a group that the node of a reading must have had, or nil.
func (w *world) owed(r reading, g group) *change {
	var candidates []change
	w.mu.Lock()
	for _, c := range w.ledger.tuning.changes {
		isKnown := !c.inEffect.IsZero() && c.inEffect.Before(r.asked)
		if c.shard == r.machine.shard && c.group == g && isKnown {
			candidates = append(candidates, *c)
		}
	}
	w.mu.Unlock()
	for _, c := range slices.Backward(candidates) {
		if c.history == r.history {
			return &c
		}
		if c.witness == "" {
			continue
		}
		if reply, err := r.conn.Do("EXISTS", c.witness); err != nil || reply.IsError() {
			return nil
		} else if reply.Int == 1 {
			return &c
		}
	}
	return nil
}

func (w *world) judge(r reading) {
	for _, g := range []group{tunersGroup, operatorsGroup} {
		owed := w.owed(r, g)
		w.mu.Lock()
		w.ledger.tuning.reads++
		if r.kept {
			w.judgeLocked(r, g, owed)
		} else if owed != nil {
			w.violatef("settings no longer kept: %s keeps none after %s", r.machine, owed)
		}
		w.mu.Unlock()
	}
}

func (w *world) judgeLocked(r reading, g group, owed *change) {
	serial := serialIn(r.values[g[0]])
	if serial != serialIn(r.values[g[1]]) {
		w.violatef("settings changed apart: %s has %v", r.machine, r.values)
		return
	}
	var shown *change
	for _, c := range w.ledger.tuning.changes {
		// The defaults may also be those of the beginning.
		if c.shard == r.machine.shard && c.group == g && c.serial == serial && (serial != 0 || c.edit.hasMajority(c.sent, r.clusterID)) {
			shown = c
		}
	}
	switch {
	case shown == nil && serial != 0:
		w.violatef("a setting from nowhere: %s has %v", r.machine, r.values)
	case owed != nil && owed.serial != serial && owed.replaces(shown, r):
		w.violatef("a setting is undone: %s shows change %d after %s", r.machine, serial, owed)
	case shown == nil:
	case shown.refusal != "":
		w.violatef("a setting changed though refused: %s shows %s, despite %q", r.machine, shown, shown.refusal)
	case shown.edit != nil && !shown.edit.hasMajority(shown.sent, r.clusterID):
		w.violatef("an edit without a majority: %s shows %s", r.machine, shown)
	default:
		shown.shown = true
		if !shown.tentative {
			w.noteInEffectLocked(shown, r.history)
		}
	}
}
