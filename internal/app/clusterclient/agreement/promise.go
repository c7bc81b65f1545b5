// Package agreement lets running nodes agree on one recovery of their cluster (docs/adr/0056). It has the rules alone:
// package recovery sends the messages, and package takeover answers them.
//
// Of several recoveries of one cluster, at most one may take effect. No majority is left to decide that, so a recovery
// needs the promise of every node that runs. It is Paxos's two phases, with the survivor as the place of the decision:
//
//  1. Prepare. The command picks a ballot. Each node refuses lower ballots from then on.
//  2. Promise. Each node promises itself to the recovery. It gives up an earlier promise only if that one's survivor
//     has prepared the new ballot too, because that survivor can then no longer take over.
//  3. Take over. The survivor does so if nobody has prepared a higher ballot with it. It answers no command after that.
//
// So once a recovery has taken over, none of its nodes promises another one. A command may die at any step, since the
// next one outbids it. Only a survivor that has fallen silent leaves its nodes bound: it may be restarting as the new
// cluster, and only the operator can know that it is not.
package agreement

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
)

// Position names a log entry.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// Compare orders the ends of two logs as an election does.
func (p Position) Compare(o Position) int {
	return cmp.Or(cmp.Compare(p.Term, o.Term), cmp.Compare(p.Index, o.Index))
}

// Takeover describes the recovery of a cluster from one running node, the survivor.
type Takeover struct {
	// From is the id of the lost cluster, and To that of its successor.
	From string `json:"from"`
	To   string `json:"to"`
	// Term is the successor's first term. It is higher than that of any entry on a node that takes part.
	Term uint64 `json:"term"`
	// Voters are to vote once they have caught up, and all other members become standbys. Without Voters, the members
	// keep their roles, and those that are not in Members are removed.
	Voters []string `json:"voters"`
	// StagedBytes is the size of the entries that the survivor was given from the archive.
	StagedBytes int64 `json:"staged_bytes,omitempty"`

	// Ballot orders the recoveries of one cluster. It is 0 from an older command, which sets none of the fields below.
	Ballot uint64 `json:"ballot,omitempty"`
	// Survivor is the node that takes over, and Last the end of its log. No node that has more takes part.
	Survivor string   `json:"survivor,omitempty"`
	Last     Position `json:"last,omitzero"`
	// Members are the nodes that take part. All of them have prepared the ballot before any is asked for its promise.
	Members []string `json:"members,omitempty"`
	// Force is the operator's word that the nodes which do not take part are off for good.
	Force bool `json:"force,omitempty"`
	// Alone is set if the survivor is stopped and becomes a cluster of one, which the others do not follow.
	Alone bool `json:"alone,omitempty"`
}

// Promise is what one node has told the recoveries of its cluster. It is kept in the node's stable store.
type Promise struct {
	// At is where the node's log ended. Once the log has changed, a leader has been heard from, and the rest no longer
	// holds.
	At Position `json:"at"`
	// Ballot is the highest that the node has prepared.
	Ballot uint64 `json:"ballot"`
	// To is the recovery that the node has promised itself to, without its lists of nodes, or nil.
	To *Takeover `json:"to,omitempty"`
}

// StableStore is the part of raft.StableStore that holds a Promise.
type StableStore interface {
	Get(key []byte) ([]byte, error)
	Set(key, value []byte) error
}

var promiseKey = []byte("RecoveryPromise")

// LoadPromise returns the promise that holds for a log that ends at the given position.
func LoadPromise(s StableStore, end Position) (Promise, error) {
	var p Promise
	stored, err := s.Get(promiseKey)
	if err == nil && len(stored) > 0 {
		err = json.Unmarshal(stored, &p)
	}
	if p.At != end {
		p = Promise{At: end}
	}
	return p, err
}

// Save stores the promise durably.
func (p *Promise) Save(s StableStore) error {
	encoded, err := json.Marshal(p)
	if err != nil {
		return err
	}
	return s.Set(promiseKey, encoded)
}

// Prepare is the first phase.
func (p *Promise) Prepare(ballot uint64) error {
	if ballot <= p.Ballot {
		return &Conflict{Ballot: p.Ballot}
	}
	p.Ballot = ballot
	return nil
}

// Check fails unless the ballot is the last one that was prepared.
func (p *Promise) Check(ballot uint64) error {
	if ballot != p.Ballot {
		return &Conflict{Ballot: p.Ballot}
	}
	return nil
}

// Give is the second phase.
func (p *Promise) Give(t Takeover) error {
	if err := p.Check(t.Ballot); err != nil {
		return err
	}
	if p.At.Compare(t.Last) > 0 {
		return errors.New("the node has received entries since the recovery was planned: run the command again")
	}
	if p.To != nil && !t.Excludes(p.To.Survivor) {
		return &Conflict{Survivor: p.To.Survivor}
	}
	t.Members, t.Voters = nil, nil // They would make the record as large as the cluster.
	p.To = &t
	return nil
}

// Excludes reports whether a node can no longer take over for an earlier recovery.
func (t *Takeover) Excludes(node string) bool { return t.Force || slices.Contains(t.Members, node) }

// Conflict is a node's refusal of a recovery because of another one. At most one field is set.
type Conflict struct {
	// Ballot is the one that the node has prepared instead.
	Ballot uint64 `json:"ballot,omitempty"`
	// Survivor is a node that may have taken over, and that the refused recovery has not reached.
	Survivor string `json:"survivor,omitempty"`
	// Recovered is the id of the cluster that has taken over.
	Recovered string `json:"recovered,omitempty"`
}

func (c *Conflict) Error() string {
	switch {
	case c.Recovered != "":
		return "the cluster was recovered already, as " + c.Recovered
	case c.Survivor != "":
		return fmt.Sprintf("another recovery has chosen node %s, which does not answer and may have taken over: "+
			"start that node, or add --risk-two-clusters if it is lost too and stays off", c.Survivor)
	}
	return "another recovery has begun"
}

// conflictCode follows ERR in the reply that carries a Conflict.
const conflictCode = "RECOVERYCONFLICT"

// Reply returns the error that a node sends, which ConflictIn turns into the Conflict again.
func (c *Conflict) Reply() error {
	encoded, err := json.Marshal(c)
	return cmp.Or(err, errors.New(conflictCode+" "+string(encoded)))
}

// ConflictIn returns the Conflict that an error reply carries, or nil.
func ConflictIn(reply errcode.Reply) *Conflict {
	c := new(Conflict)
	inner := errcode.Reply(reply.Detail())
	if inner.Is(conflictCode) && json.Unmarshal([]byte(inner.Detail()), c) == nil {
		return c
	}
	return nil
}
