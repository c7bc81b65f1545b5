package rollback

import (
	"fmt"
	"slices"
	"time"
)

// MayFollow reports whether the node may acknowledge the entries and the leadership of a node that leads in term.
func (g *Guard) MayFollow(leader string, term uint64) bool {
	if g.trusted.Load() {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	isAdmitted := g.admitted.term != 0 && term >= g.admitted.term
	if g.state.Behind == "" {
		return g.checked(leader) && (isAdmitted || !g.mayBeClone())
	}
	// New entries weaken the evidence, so the verdict must survive a restart first.
	return g.saved.Behind != "" && isAdmitted
}

// checked reports whether a node that is not behind has heard enough to deal with a member. One that has started empty
// knows nobody to ask.
func (g *Guard) checked(id string) bool {
	if startedEmpty := g.cfg.Log.Last.Index == 0; startedEmpty || g.trusted.Load() {
		return true
	}
	triedAll := g.all(g.log.Members, func(_ peer, tried bool) bool { return tried })
	return g.peers[id].heard() && triedAll
}

// Ballot is a request for a vote.
type Ballot struct {
	Term    uint64
	Last    Position // the end of the candidate's log
	PreVote bool
}

// startingPatience is how many election timeouts a node keeps its vote for a voter that is starting, or that has
// committed entries that the candidate lacks.
const startingPatience = 5

// MayVote reports whether the node may grant a member's request, or send its own request to that member.
func (g *Guard) MayVote(with string, b Ballot) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.noticeJump()
	if g.state.Behind != "" {
		// The forgotten votes were for terms that some voter has reached. A pre-vote binds nobody.
		noSecondVote := b.PreVote || b.Term > g.admitted.term
		return g.admitted.acceptsLog(b.Last) && noSecondVote
	}
	if why, _ := g.doubt(); why != "" || !g.archiveAllows(b.Last) {
		return false
	}
	age := time.Since(g.started)
	if age >= startingPatience*g.cfg.ElectionTimeout {
		return g.checked(with)
	}
	return g.checked(with) && g.all(g.log.Voters, func(p peer, _ bool) bool {
		// Copies that were taken a moment apart remember nothing against each other. But only old copies could elect a
		// candidate that lacks a committed entry.
		if p.report != nil {
			return b.Last.Compare(p.report.Committed.Position) >= 0
		}
		// Nodes that are started together come up a moment apart, and the last one may be the one that remembers.
		staysDown := !p.starting && age >= g.cfg.ElectionTimeout/2
		return g.trusted.Load() || staysDown
	})
}

// rollCall admits a node that is behind once all voters have reported. Whatever is left of the committed entries is
// then in the most advanced log. That log also says who the voters are.
func (g *Guard) rollCall() {
	best, bestID, term := g.log, g.cfg.ID, g.log.Term
	for id, p := range g.peers {
		if p.report == nil {
			continue
		}
		term = max(term, p.report.Term)
		if p.report.Last.Compare(best.Last) > 0 && p.report.votes(id) {
			best, bestID = p.report.Log, id
		}
	}
	if !g.allVotersReported(best) {
		return
	}
	if g.admitted.best != nil {
		// A leader reports entries that its disk is still writing. If a crash has lost them, nobody could be elected.
		if best.Last.Compare(*g.admitted.best) < 0 {
			g.admitted.best = &best.Last
		}
		return
	}
	g.admitted = admission{term: max(term, 1), best: &best.Last}
	g.notify()
	intact := 0
	for _, id := range best.Voters {
		if id != g.cfg.ID && !g.peers[id].report.Behind {
			intact++
		}
	}
	if intact <= len(best.Voters)/2 {
		g.giveNotice(len(best.Voters)-intact, bestID, best)
	}
}

func (g *Guard) allVotersReported(best Log) bool {
	if best.hasOnlyVoter(g.cfg.ID) { // The copy may be from before the others joined.
		return !g.awaitsOthers()
	}
	return len(best.Voters) > 0 && !slices.ContainsFunc(best.Voters, func(id string) bool {
		// Another data directory of the voter's name cannot speak for it.
		r := g.peers[id].report
		reported := r != nil && !best.knowsOtherwise(id, r.Instance)
		return id != g.cfg.ID && !reported
	})
}

// MayLeadAlone reports whether the node may elect itself if it is the only voter of its configuration.
func (g *Guard) MayLeadAlone() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.Behind == "" || g.admitted.acceptsLog(g.log.Last)
}

func (g *Guard) giveNotice(behind int, bestID string, best Log) {
	loss := "writes that were acknowledged after it are lost, if there were any"
	committed := uint64(0)
	for _, p := range g.state.Progress {
		committed = max(committed, p.Index)
	}
	if committed > best.Last.Index {
		loss = fmt.Sprintf("the acknowledged writes after it, at least up to entry %d, are lost", committed)
	}
	g.notice, g.noticeAt = fmt.Sprintf("%d of %d voters started from old copies, so the cluster continues from the most "+
		"advanced log, which %s has up to entry %d: %s", behind, len(best.Voters), bestID, best.Last.Index, loss), time.Now()
	g.cfg.Logger.Error("OLD COPIES: " + g.notice)
}

// noticeShown is how long Notice tells of a rollback. The log keeps it.
const noticeShown = time.Hour

// Notice describes a recent rollback of so many voters that writes may be lost. It is "" if there was none.
func (g *Guard) Notice() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if time.Since(g.noticeAt) > noticeShown {
		return ""
	}
	return g.notice
}

// Recover makes an untrusted node trusted with the help of a leader. confirm must have a quorum confirm a leader, and
// return its term and the end of its log. catchUp must wait until the node has applied that entry, which takes
// MayFollow. Recover gives up if either fails, and may be called again. Calls must not overlap.
func (g *Guard) Recover(confirm func() (Position, bool), catchUp func(index uint64) bool) {
	g.mu.Lock()
	behind := g.state.Behind
	// A forgotten vote may still be electing another leader, unless a roll call has shown the terms of all voters.
	early := (behind != "" || g.mayBeClone()) && g.admitted.term == 0 && time.Since(g.started) < 2*g.cfg.ElectionTimeout
	g.mu.Unlock()
	if early {
		return
	}
	// A node that is behind confirms no leader unless it may follow it, so this quorum does not depend on its past.
	// The end of the log matters, not the commit index: the leader may still count a forgotten acknowledgement.
	end, ok := confirm()
	if !ok {
		return
	}
	if !g.ifStill(behind, func() { g.follow(end.Term) }) {
		return
	}
	if catchUp(end.Index) {
		g.ifStill(behind, g.trust)
	}
}

func (g *Guard) follow(term uint64) {
	if g.admitted.term == 0 {
		g.admitted.term = term
		g.notify()
	}
}

// ifStill runs f and returns true, unless the node has become trusted or was found to be behind in the meantime.
func (g *Guard) ifStill(behind string, f func()) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.trusted.Load() || g.state.Behind != behind {
		return false
	}
	f()
	return true
}
