// Package roster says which data directory each server of Raft's configuration stands for.
//
// Raft's safety rests on each server id having one memory: a server never forgets a vote or an entry. A node that has
// lost its data directory has forgotten both, so it must not pass for the server that it was. For most servers the id
// settles that, because it contains the directory's instance (package serverid). A plain id, which is only a name,
// belongs to the instance in the newest member record of that name.
//
// Raft uses the newest configuration in its log, whether committed or not, and a restarted node applies nothing until
// there is a leader. So the state machine's records would often be of another moment than the configuration. The Roster
// therefore reads them from the log as it is stored. A record is always logged before its server gets a vote, and so:
//
//   - Whoever counts a vote or an acknowledgement knows the instance that it must come from (Instance).
//   - A node knows whether it is the server that bears its name, or is only copying the log of a time when its former
//     self was (Admitted).
//
// For example, a cluster began as n1 alone, and a new n1 now copies its log:
//
//	entry  content                       Instance("n1")  the new n1 is admitted
//	1      configuration: n1 votes       none            no
//	5      record of n1, instance A      A               no: it must not elect itself here
//	90     configuration without n1      none            no
//	92     configuration: n1 listens     none            no
//	93     record of n1, instance B      B               yes
//
// All methods are safe for concurrent use, and none waits for Raft, the disk or the state machine.
package roster

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/consensus/raftview"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/serverid"
)

// Config describes the node. All fields are required.
type Config struct {
	ID       raft.ServerID
	Instance string
	Raft     *raftview.View
	// Applied returns the last applied index.
	Applied func() uint64
}

// Roster follows the member records in one node's log.
type Roster struct {
	cfg Config
	// joining is set if the node has started empty, and has not bootstrapped a cluster.
	joining atomic.Bool
	started atomic.Bool // see Start
	// newest has the instance in the newest record of each name. It is replaced under mu, and never changed.
	newest atomic.Pointer[map[string]string]

	mu sync.Mutex
	// base has the instances as of entry baseIndex, from where the log can no longer be cut. changes are the later
	// ones.
	base      map[string]string
	baseIndex uint64
	changes   []change
}

// change is a member record, or the end of one if instance is empty.
type change struct {
	index          uint64
	name, instance string
}

// New returns a roster without records. It must see the log from before Raft reads it.
func New(cfg Config) *Roster {
	r := &Roster{cfg: cfg, base: make(map[string]string)}
	r.publishLocked()
	return r
}

// SetJoining says whether the node's log can only have come from another node.
func (r *Roster) SetJoining(joining bool) { r.joining.Store(joining) }

// Start must be called once Raft has started, and so has read its whole log.
func (r *Roster) Start() { r.started.Store(true) }

// Read implements logtail.Observer.
func (r *Roster) Read(e *raft.Log) {
	if !r.started.Load() {
		r.Stored(e)
	}
}

// Stored implements logtail.Observer.
func (r *Roster) Stored(e *raft.Log) {
	c, ok := changeOf(e)
	if !ok {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.index <= r.baseIndex {
		return
	}
	// Raft reads the last entry before all others.
	at, known := slices.BinarySearchFunc(r.changes, c.index, func(c change, index uint64) int { return cmp.Compare(c.index, index) })
	if !known {
		r.changes = slices.Insert(r.changes, at, c)
		r.publishLocked()
	}
}

func changeOf(e *raft.Log) (c change, ok bool) {
	h, body, err := fsm.DecodeEntry(e.Data)
	switch {
	case e.Type != raft.LogCommand || err != nil:
	case h.Kind == fsm.EntryForget:
		return change{index: e.Index, name: string(body)}, true
	case h.Kind == fsm.EntryMember:
		var m fsm.Member
		err = json.Unmarshal(body, &m)
		return change{e.Index, m.ID, m.Instance}, err == nil
	}
	return c, false
}

// Deleted implements logtail.Observer. Applied entries go because a snapshot has them, and still count. Others go
// because a leader has replaced them.
func (r *Roster) Deleted(from, to uint64) {
	applied := r.cfg.Applied()
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.changes) > 0 && r.changes[0].index <= applied {
		r.changes[0].applyTo(r.base)
		r.baseIndex, r.changes = r.changes[0].index, r.changes[1:]
	}
	r.changes = slices.DeleteFunc(r.changes, func(c change) bool { return from <= c.index && c.index <= to })
	r.publishLocked()
}

// Restored must be called with the records of each snapshot that replaces the node's state.
func (r *Roster) Restored(index uint64, members []fsm.Member) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.base, r.baseIndex = make(map[string]string), index
	for _, m := range members {
		r.base[m.ID] = m.Instance
	}
	r.changes = slices.DeleteFunc(r.changes, func(c change) bool { return c.index <= index })
	r.publishLocked()
}

func (c change) applyTo(instances map[string]string) {
	if c.instance == "" {
		delete(instances, c.name)
	} else {
		instances[c.name] = c.instance
	}
}

func (r *Roster) publishLocked() {
	newest := maps.Clone(r.base)
	for _, c := range r.changes {
		c.applyTo(newest)
	}
	r.newest.Store(&newest)
}

func (r *Roster) recorded(name string) string { return (*r.newest.Load())[name] }

// Instance returns the data directory of the server that has a name in the newest configuration. It is empty if there
// is no such server, or if its id is plain and its record has yet to be logged.
func (r *Roster) Instance(name string) string {
	id, in := r.cfg.Raft.ServerID(name)
	if _, instance := serverid.Split(id); instance != "" || !in {
		return instance
	}
	return r.recorded(name)
}

// Lookup returns the instance that may answer for a server id, if that is known, and whether the server is in the
// newest configuration.
func (r *Roster) Lookup(id raft.ServerID) (instance string, member bool) {
	name, instance := serverid.Split(id)
	if configured, in := r.cfg.Raft.ServerID(name); !in || configured != id {
		return cmp.Or(instance, r.recorded(name)), false
	}
	return r.Instance(name), true
}

// Admitted reports whether the log has the entry that made this data directory a member. Until then the node must
// neither campaign nor vote, and must not confirm a leader. The answer does not change with a removal that may yet be
// undone, because the node's vote may be needed for that.
func (r *Roster) Admitted() bool {
	name := serverid.Name(r.cfg.ID)
	configured, in := r.cfg.Raft.ServerID(name)
	switch recorded := r.recorded(name); {
	case in && configured != r.cfg.ID:
		return false
	case in && !serverid.IsPlain(r.cfg.ID):
		return true
	case recorded != "":
		return recorded == r.cfg.Instance
	}
	return in && !r.joining.Load() // The first node of a cluster logs its own record after it is elected.
}

// ConfiguredID returns the id under which the cluster has added this data directory, or "" while that is not certain.
// applied is the applied record of the node's name.
//
// Raft takes the configuration of a snapshot only after the state machine has taken its records. In between, the
// configuration may lack the node or have its former self, so the record and the configuration must agree.
func (r *Roster) ConfiguredID(applied fsm.Member) raft.ServerID {
	configured, in := r.cfg.Raft.ServerID(applied.ID)
	if !in || applied.Instance != r.cfg.Instance {
		return ""
	}
	_, instance := serverid.Split(configured)
	addedPlain := instance == "" && applied.ServerID == ""
	if !addedPlain && instance != r.cfg.Instance {
		return ""
	}
	return configured
}
