package rollback

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// A voter exposes an old copy only if it was still in touch with the cluster after the copy was taken. So each node
// saves its company: the voters that were in touch with it when it last had a leader and a majority. After a start the
// node has no vote until one of them has answered. That the others do not object proves nothing.
//
// For example, c is down while a and b take writes, so the company of b is a and b. If b is put back and starts beside
// c, b waits for a. If b and c had stopped together, c would be in the company, and would remember how far b had come.

const (
	// absentAfter is how long a voter may be silent before it leaves the company. Nodes that stop within that time of
	// each other can vouch for each other.
	absentAfter = 5 * time.Second
	// archivePatience is how long a node keeps its vote for the archive's answer.
	archivePatience = 2 * time.Second
	// jumpMin is the jump of the clock that counts as a start. A machine that is put back together with its memory makes
	// no start, but its clock is then corrected.
	jumpMin = time.Minute
)

// contact is a member's last report.
type contact struct {
	at     time.Time
	awaits string
	behind bool
}

// archiveLook is what an untrusted node knows of its archive.
type archiveLook struct {
	began time.Time // is zero until the node needs to know
	ended bool
	end   uint64 // is the last archived entry, or 0 if there is no answer
}

// NoteCompany must be called regularly while the node has a leader.
func (g *Guard) NoteCompany() {
	g.mu.Lock()
	defer g.mu.Unlock()
	absent := slices.DeleteFunc(slices.Sorted(slices.Values(g.log.Voters)), func(id string) bool {
		return id == g.cfg.ID || time.Since(g.lastContact(id)) <= absentAfter
	})
	// A minority commits nothing, so the earlier company still knows the node's last writes.
	if g.trusted.Load() && 2*len(absent) < len(g.log.Voters) && !slices.Equal(absent, g.state.Absent) {
		g.state.Absent = absent
		g.notify()
	}
}

// lastContact returns when a voter last reported. Nodes that have just started or joined need a moment to find each
// other, so the silence of a voter that has never reported counts from now, unless that voter was absent already.
func (g *Guard) lastContact(id string) time.Time {
	if _, known := g.contacts[id]; !known && !slices.Contains(g.state.Absent, id) {
		g.contacts[id] = contact{at: time.Now()}
	}
	return g.contacts[id].at
}

// NoteAddr must be told the node's Raft address regularly. That changes when a join opens the peer port, and the next
// start must not take the change for a move.
func (g *Guard) NoteAddr(addr string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.cfg.Addr = addr
	if g.trusted.Load() {
		g.state.Addr = addr
	}
}

// Refused records that a process runs at a member's address, and has another secret or refuses plain text.
func (g *Guard) Refused(id string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.peers[id].heard() {
		g.record(id, peer{refuses: true})
	}
}

// noticeJump makes a trusted node unchecked again if its clock has jumped since the last call.
func (g *Guard) noticeJump() {
	now := time.Now().Round(0) // The monotonic clock would hide the jump.
	jump := now.Sub(g.lastRound).Abs()
	g.lastRound = now
	if jump < jumpMin || !g.trusted.Swap(false) {
		return
	}
	g.cfg.Logger.Warn("the clock has jumped, so this node checks that it was not put back", "jump", jump.Round(time.Second))
	g.cfg.Log, g.started, g.admitted, g.archive = g.log, time.Now(), admission{}, archiveLook{}
	clear(g.peers)
	g.notify()
}

func (g *Guard) votersThat(have func(p peer) bool) []string {
	return slices.DeleteFunc(slices.Clone(g.log.Voters), func(id string) bool { return id == g.cfg.ID || !have(g.peers[id]) })
}

func (g *Guard) silentVoters() []string { return g.votersThat(func(p peer) bool { return !p.heard() }) }

// hasRunOn reports whether a member has passed its own check, or has not restarted since.
func (p peer) hasRunOn() bool { return p.report != nil && p.report.Trusted }

// mayBeClone reports whether the node is at a new address, and has neither heard from all voters nor caught up. A clone
// may have been made at any moment, and its original may still run.
func (g *Guard) mayBeClone() bool {
	return !g.trusted.Load() && g.state.Addr != "" && g.state.Addr != g.cfg.Addr && len(g.silentVoters()) > 0
}

const voterRefuses = "a voter runs and refuses this node, which may be a copy from before a change of masterauth or TLS"

// doubt returns why an unchecked node cannot rule out that it is an old copy, and the voters whose answer would help.
// The reason is empty if there is no such doubt.
func (g *Guard) doubt() (why string, awaited []string) {
	silent := g.silentVoters()
	if g.trusted.Load() || len(silent) == 0 {
		return "", nil
	}
	if g.mayBeClone() {
		return "it has last run at another address, so it may be a clone", silent
	}
	// Copies from before a change of the secret would vouch for each other, beside an intact voter that refuses both.
	refusing := g.votersThat(func(p peer) bool { return p.refuses })
	if len(refusing) > 0 && len(g.votersThat(peer.hasRunOn)) == 0 {
		return voterRefuses, refusing
	}
	company := slices.DeleteFunc(slices.Clone(g.log.Voters), func(id string) bool {
		return id == g.cfg.ID || slices.Contains(g.state.Absent, id)
	})
	vouches := func(id string) bool {
		p := g.peers[id]
		if p.report == nil {
			return false
		}
		// A voter with a later log has been in touch with the cluster since, even if this node's log lacks its join.
		isVoter := g.log.votes(id) || p.report.votes(id)
		return !p.report.Behind && (slices.Contains(company, id) || isVoter && p.report.Last.Compare(g.cfg.Log.Last) > 0)
	}
	if len(company) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(g.peers)), vouches) {
		// If the whole company has answered as old copies, only the answers of all other voters end the wait.
		if awaited = slices.DeleteFunc(company, func(id string) bool { return g.peers[id].heard() }); len(awaited) == 0 {
			awaited = silent
		}
		return "no voter that has seen its last writes has answered, so it may be an old copy", awaited
	}
	return "", nil
}

// needsArchive reports whether only the archive could show that the voters who have answered are all old copies.
func (g *Guard) needsArchive() bool {
	return g.cfg.HasArchive && !g.trusted.Load() && len(g.silentVoters()) > 0 && len(g.votersThat(peer.hasRunOn)) == 0
}

// archiveAllows reports whether the archive has nothing against a candidate. An archived entry is committed, and a
// candidate that could be elected without old copies has all committed entries.
func (g *Guard) archiveAllows(last Position) bool {
	switch a := g.archive; {
	case !g.needsArchive():
		return true
	case a.ended:
		return last.Index >= a.end
	default:
		return !a.began.IsZero() && time.Since(a.began) >= archivePatience
	}
}

// BeginArchiveLook reports whether the caller must find the archive's last entry, and pass it to EndArchiveLook.
func (g *Guard) BeginArchiveLook() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	triedAll := g.all(g.log.Voters, func(_ peer, tried bool) bool { return tried })
	if !g.archive.began.IsZero() || !triedAll || g.state.Behind != "" || !g.needsArchive() {
		return false
	}
	g.archive.began = time.Now()
	return true
}

// EndArchiveLook takes 0 if the archive is empty or has not answered.
func (g *Guard) EndArchiveLook(end uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.archive.ended, g.archive.end = true, end
	g.notify()
}

// reviewWait brings State.Awaits up to date. The ordinary wait for nodes that are started together does not count.
func (g *Guard) reviewWait() {
	why, awaited := g.doubt()
	longEnough := func(p peer) bool { return p.report != nil && g.archiveAllows(p.report.Last) }
	if why == "" && g.archive.ended && !g.archiveAllows(g.log.Last) && len(g.votersThat(longEnough)) == 0 {
		why, awaited = fmt.Sprintf("the archive has entries up to %d, which no running voter has", g.archive.end), g.silentVoters()
	}
	text := ""
	if why != "" && g.state.Behind == "" {
		if time.Since(g.started) < 2*g.cfg.ElectionTimeout {
			return
		}
		cure := "start the missing nodes or, if they are lost, run redoubt cluster recover"
		if why == voterRefuses {
			cure = "give the nodes the same masterauth and TLS, or stop that voter if its settings are the wrong ones"
		}
		text = fmt.Sprintf("it has no vote until it hears from %s, because %s; %s: see docs/operate/DISASTER.md",
			strings.Join(awaited, ", "), why, cure)
	}
	if text != g.state.Awaits && text != "" {
		g.cfg.Logger.Warn("WAITING FOR A VOTER: " + text)
	}
	g.state.Awaits = text
}

// Awaits says for which voters the node waits before it votes, and how that can end. It is "" unless the node waits.
func (g *Guard) Awaits() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.state.Awaits
}

// MayBeCopy reports whether this node or a member has last said that it is an old copy, or cannot rule that out.
func (g *Guard) MayBeCopy(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if id == g.cfg.ID {
		return g.state.Behind != "" || g.state.Awaits != ""
	}
	return g.contacts[id].behind || g.contacts[id].awaits != ""
}

// Obstacle is like Awaits, but also tells of the wait of another voter, and names the node that waits.
func (g *Guard) Obstacle() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.state.Awaits != "" {
		return g.state.Awaits
	}
	for _, id := range slices.Sorted(maps.Keys(g.contacts)) {
		if c := g.contacts[id]; c.awaits != "" && time.Since(c.at) < absentAfter && g.log.votes(id) {
			return id + " is needed for a majority, but " + c.awaits
		}
	}
	return ""
}
