package consistency

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
)

const (
	page = "docs/operate/DISASTER.md#the-data-of-a-node-differ"
	// verdictKey is the key of the Verdict in the stable store. Its value is JSON, and null once the verdict has ended.
	verdictKey = "Outvoted"
)

// Verdict says that a majority has outvoted this node. As an error, it names the cause and the way on.
type Verdict struct {
	// Cluster is the id of the cluster. A recovery makes another, and thus declares the survivor's data right.
	Cluster string `json:"cluster"`
	// Index is that of the checkpoint, and By has the members that agreed there.
	Index uint64   `json:"index"`
	By    []string `json:"by"`
}

func (v *Verdict) Error() string {
	return fmt.Sprintf("its data differ from those of %s, which agreed at entry %d; restart it, and if it still "+
		"differs, replace it: see %s", strings.Join(v.By, " and "), v.Index, page)
}

// Outvoted returns the verdict against this node, or nil. It never blocks.
func (c *Checker) Outvoted() *Verdict { return c.verdict.Load() }

// NewVerdict is signalled when a running node has been outvoted. It is for one receiver.
func (c *Checker) NewVerdict() <-chan struct{} { return c.outvoted }

// Load reads the verdict of an earlier process.
func (c *Checker) Load() error {
	data, err := c.cfg.Stable.Get([]byte(verdictKey))
	if err != nil && err.Error() != "not found" { // Raft's contract for a missing key is this text.
		return err
	}
	if len(data) == 0 {
		return nil
	}
	var v *Verdict
	if err := json.Unmarshal(data, &v); err != nil {
		return fmt.Errorf("decode the verdict of the consistency check: %w", err)
	}
	if v != nil && v.Cluster == c.cfg.Host.ClusterID() {
		c.verdict.Store(v)
		c.cfg.Log.Error("this node serves no data and does not lead until a comparison finds its data right", "why", v)
	}
	return nil
}

// judge begins or ends the verdict, as the digests say. It returns false while the node needs more digests.
func (c *Checker) judge() (settled bool) {
	own, ballots, voters := c.ballots()
	was := c.Outvoted()
	if was != nil && own.Index < was.Index { // The state may have gone wrong after that checkpoint.
		return false
	}
	if own.Index == 0 {
		return true
	}
	sum, by := majorityOf(ballots, voters)
	switch {
	case sum == own.Sum && was != nil:
		c.setVerdict(nil)
		c.cfg.Log.Warn("this node's data agree with those of a majority again, so it serves them", "index", own.Index)
	case sum == own.Sum:
	case !mayOutvote(by):
		return countVoters(ballots) == voters && len(ballots) > 1
	case was == nil || was.Index != own.Index:
		v := &Verdict{Cluster: c.cfg.Host.ClusterID(), Index: own.Index}
		for _, b := range by {
			v.By = append(v.By, b.id)
		}
		c.setVerdict(v)
		c.cfg.Log.Error("THIS NODE'S DATA ARE DAMAGED, so it serves none and does not lead", "why", v)
	}
	return true
}

func (c *Checker) setVerdict(v *Verdict) {
	if was := c.verdict.Swap(v); was == nil {
		lifecycle.TrySignal(c.outvoted)
		c.cfg.Host.OnOutvoted() // It does not wait for the disk.
	}
	data, _ := json.Marshal(v)                                         // It has only numbers and strings.
	if err := c.cfg.Stable.Set([]byte(verdictKey), data); err != nil { // The storage has failed, so the node stops.
		c.cfg.Log.Error("failed to store the result of the consistency check", "err", err)
	}
}

// ballot is one member's digest at the checkpoint that is being judged.
type ballot struct {
	id, sum        string
	voter, witness bool
}

// ballots returns the known digests of this node's last checkpoint, sorted by member, and the number of all voters.
// Those of other builds are left out: a node that replays a checkpoint after its upgrade may hash it in another way.
func (c *Checker) ballots() (own digest, all []ballot, voters int) {
	servers := c.cfg.Host.Servers()
	c.mu.Lock()
	own = c.own
	for _, s := range servers {
		d := c.peerDigests[string(s.ID)]
		if string(s.ID) == c.cfg.RPC.Self {
			d = own
		}
		if d.Index == own.Index && d.Version == own.Version {
			all = append(all, ballot{id: string(s.ID), sum: d.Sum, voter: s.Suffrage == raft.Voter})
		}
	}
	c.mu.Unlock() // The machine's lock may take long, and the transport's goroutines need this one.
	for i := range all {
		m, _ := c.cfg.Machine.Member(all[i].id)
		all[i].witness = m.Witness
	}
	slices.SortFunc(all, func(a, b ballot) int { return strings.Compare(a.id, b.id) })
	return own, all, api.CountVoters(servers)
}

// majorityOf returns the digest that a majority of the voters shares, and all members that have it. Both are empty if
// there is no such digest.
func majorityOf(all []ballot, voters int) (sum string, by []ballot) {
	for _, b := range all {
		same := slices.DeleteFunc(slices.Clone(all), func(other ballot) bool { return other.sum != b.sum })
		if countVoters(same) > voters/2 {
			return b.sum, same
		}
	}
	return "", nil
}

// mayOutvote reports whether the members of a majority may stop another node. A sole voter needs a second member on its
// side, since it is no more likely to be right than the other node. And one of the voters must be able to serve in that
// node's place.
func mayOutvote(majority []ballot) bool {
	return len(majority) > 1 && slices.ContainsFunc(majority, func(b ballot) bool { return b.voter && !b.witness })
}

func countVoters(all []ballot) (n int) {
	for _, b := range all {
		if b.voter {
			n++
		}
	}
	return n
}
