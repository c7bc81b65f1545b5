package upload

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// State sums up a Status.
type State string

// The states.
const (
	Starting State = "starting" // The archive is being listed, or waits for a base.
	OK       State = "ok"
	Failing  State = "failing" // See Status.Error.
)

// Status is what the leader knows of the archive. Times are log time in Unix milliseconds.
type Status struct {
	URL      string `json:"url"`
	State    State  `json:"state"`
	Timeline string `json:"timeline,omitempty"`
	// From and To are the oldest and the newest moment that can be restored. They are zero if there is none.
	From archive.Point `json:"from,omitzero"`
	To   archive.Point `json:"to,omitzero"`
	// Gaps has the newest of the GapCount stretches between them that cannot.
	Gaps     []archive.Range `json:"gaps,omitempty"`
	GapCount int             `json:"gap_count"`
	// LastWrite is the time of the newest archived write. PendingSince is that of the oldest one that could not be
	// restored yet, or 0.
	LastWrite    int64 `json:"last_write_ms"`
	PendingSince int64 `json:"pending_since_ms"`
	// Stored is the index of the last entry that was uploaded.
	Stored uint64 `json:"stored_index"`
	Bytes  int64  `json:"bytes"`
	// Error is why new writes do not get there, and Warning what else is wrong.
	Error   string `json:"error,omitempty"`
	Warning string `json:"warning,omitempty"`
	// Notes say what is not wrong, but worth knowing.
	Notes []string `json:"notes,omitempty"`
	// Evidence is what all this rests on, and Settings are those that the leader follows.
	Evidence Evidence `json:"evidence,omitzero"`
	Settings Settings `json:"settings,omitzero"`

	// Lag is how long ago PendingSince is, and LastWriteAge how long ago LastWrite is. Late is set if the lag is far
	// above the interval. Uploader.Status fills in all three.
	Lag          time.Duration `json:"lag_ns"`
	LastWriteAge time.Duration `json:"last_write_age_ns"`
	Late         bool          `json:"late,omitempty"`

	// These count this process's own requests. A listing counts once, however many pages it has.
	Requests      uint64 `json:"requests"`
	Failures      uint64 `json:"failed_requests"`
	UploadedBytes uint64 `json:"uploaded_bytes"`
}

// Evidence is what the claims of a Status rest on.
type Evidence struct {
	// Listed is when the archive was last listed. Unlisted is set if an attempt has failed since.
	Listed   int64 `json:"listed_ms,omitempty"`
	Unlisted bool  `json:"unlisted,omitempty"`
	// ListingAsked is set from a request to this node until the status rests on a listing that began later.
	ListingAsked bool `json:"listing_asked,omitempty"`
	// Run is the id of the leader's run, and Signed the time of its last sign of life, or 0.
	Run    string `json:"run,omitempty"`
	Signed int64  `json:"signed_ms,omitempty"`
	// Unseen says why this follower does not find that sign. It is the follower's own finding.
	Unseen string `json:"unseen,omitempty"`
	// Looking is set on a follower that has neither found nor missed a sign of this run yet. Unconfirmed is set only in
	// the status of a cluster, and names those followers.
	Looking     bool   `json:"looking,omitempty"`
	Unconfirmed string `json:"unconfirmed,omitempty"`
	// Predecessor is the id of the newest cluster that this one may have been set up to replace, and Notes say how to
	// restore that cluster. Searching is set until the leader has looked for such clusters.
	Predecessor string `json:"predecessor,omitempty"`
	Searching   bool   `json:"searching,omitempty"`
	// Base is the newest base that was read back. BaseAsked is set from a request until a newer one was, and BaseError
	// says why the last attempt at that has failed.
	Base      archive.Point `json:"base,omitzero"`
	BaseAsked bool          `json:"base_asked,omitempty"`
	BaseError string        `json:"base_error,omitempty"`
	// Drill is the last drill that has passed, and DrillFailed the time of a later one that has not, or 0.
	Drill       archive.Drill `json:"drill,omitzero"`
	DrillFailed int64         `json:"drill_failed_ms,omitempty"`
}

// Settings are those that the leader follows, of all that the members have.
type Settings struct {
	// Retention is the longest one, and RetentionOf the node whose setting it is.
	Retention   time.Duration `json:"retention_ns"`
	RetentionOf string        `json:"retention_of,omitempty"`
	// RecipientsOf names the nodes for whose recipients uploads are encrypted. It is empty if they are not.
	RecipientsOf []string `json:"recipients_of,omitempty"`
}

const (
	gapsMax = 8
	// ReportPeriod is the longest time between two calls of Heard while a leader archives.
	ReportPeriod = 10 * time.Second
	// The archive is late once the lag exceeds the interval by lateAfterError while requests fail, or else by
	// lateAfter.
	lateAfterError = 5 * time.Second
	lateAfter      = time.Minute
)

// Summary says in one line which moments can be restored, and how fresh they are.
func (s Status) Summary() string {
	if s.To.Index == 0 {
		return "no moment can be restored yet"
	}
	text := fmt.Sprintf("from %s to %s", archive.FormatTime(s.From.Time), archive.FormatTime(s.To.Time))
	switch {
	case s.Lag != 0 || s.PendingSince != 0:
		text += fmt.Sprintf(", %v behind", s.Lag.Round(100*time.Millisecond))
	case s.Evidence.Unlisted:
		text += ", as far as is known: it was last listed at " + archive.FormatTime(s.Evidence.Listed)
	default:
		text += ", which includes every write"
	}
	for _, g := range s.Gaps {
		text += fmt.Sprintf("; a gap from %s to %s", archive.FormatTime(g.From.Time), archive.FormatTime(g.To.Time))
	}
	if more := s.GapCount - len(s.Gaps); more > 0 {
		text += fmt.Sprintf("; %d earlier gaps", more)
	}
	return text
}

// Details returns the lines that follow the summary: the settings that hold, the last drill, and the notes.
func (s Status) Details() (lines []string) {
	if s.Settings.RetentionOf != "" {
		keys := "not encrypted"
		if len(s.Settings.RecipientsOf) > 0 {
			keys = "encrypted for the recipients set on " + strings.Join(s.Settings.RecipientsOf, ", ")
		}
		lines = append(lines, fmt.Sprintf("retention %s, set on %s; uploads are %s",
			formatRetention(s.Settings.Retention), s.Settings.RetentionOf, keys))
	}
	if d := s.Evidence.Drill; d.Passed {
		lines = append(lines, fmt.Sprintf("a restore drill passed at %s and took %v", archive.FormatTime(d.At), d.Took))
	}
	if s.Evidence.DrillFailed != 0 {
		lines = append(lines, "the last drill has FAILED, at "+archive.FormatTime(s.Evidence.DrillFailed))
	}
	return append(lines, s.Notes...)
}

func formatRetention(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d == 0:
		return "0 (everything is kept)"
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	}
	return d.String()
}

// Problem returns a sentence for the operator, or "" if all is well.
func (s Status) Problem() string {
	reach := "no moment can be restored"
	if s.To.Index != 0 {
		reach = "it reaches up to " + s.To.String()
	}
	switch {
	case s.Late:
		why := "uploads are slow"
		if s.State == Starting {
			why = "it waits for a listing or a base"
		}
		return fmt.Sprintf("the archive lacks the writes of the last %v, and %s: %s",
			s.Lag.Round(time.Second), reach, cmp.Or(s.Error, why))
	case s.Warning != "":
		return "the archive needs attention: " + s.Warning
	}
	return ""
}

// Status returns this node's view. On a follower that is the last that the leader has told it.
func (u *Uploader) Status() Status {
	u.mu.Lock()
	s, silent := u.status, u.leading == 0 && time.Since(u.heardAt) > 3*ReportPeriod
	if silent { // The leader may have no archive-url.
		s.State, s.Error = Failing, "no leader reports that it archives"
		s.PendingSince = cmp.Or(s.PendingSince, u.node.LogTime()-time.Since(u.heardAt).Milliseconds())
	}
	s.Evidence.ListingAsked = u.demand.listings.asked > u.demand.listings.answered
	if u.leading > 0 {
		s.Evidence.BaseAsked = u.demand.asked > u.demand.answered
		if u.sharing.unseen != "" {
			s.Warning = strings.TrimSuffix(notSharedAsLeader+"; also, "+s.Warning, "; also, ")
		}
	} else if u.sharing.unseen != "" {
		s.Evidence.Unseen, s.Warning = u.sharing.unseen, cmp.Or(s.Warning, "this node "+u.sharing.unseen)
	} else {
		s.Evidence.Looking = u.sharing.found.Run == "" || u.sharing.found.Run != s.Evidence.Run
	}
	u.mu.Unlock()
	s.URL = u.cfg.URL
	s.Requests, s.Failures, s.UploadedBytes = u.store.requests.Load(), u.store.failures.Load(), u.store.stored.Load()
	age := func(of int64) time.Duration {
		if of == 0 {
			return 0
		}
		return time.Duration(max(u.node.LogTime()-of, 0)) * time.Millisecond
	}
	s.Lag, s.LastWriteAge = age(s.PendingSince), age(s.LastWrite)
	over := s.Lag - u.cfg.Interval()
	s.Late = over > lateAfter || over > lateAfterError && s.Error != ""
	return s
}

// Heard takes the leader's status.
func (u *Uploader) Heard(leader Status) {
	u.update(func(s *Status) {
		if u.leading == 0 && leader.URL == u.cfg.URL {
			*s, u.heardAt = leader, time.Now()
			u.sharing.told = leader.Evidence
		}
	})
}

// heldBytesMax limits the log that is kept for the archive. It is the size at which a log is compacted anyway.
const heldBytesMax = 512 << 20

// Trailing returns how many entries a log should keep at its next compaction if the disk has room, given its last index
// and the mean size of an entry. It is called periodically, and allows for what is appended until the next call.
func (u *Uploader) Trailing(last, meanBytes uint64) uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	lacks, grown := last-min(u.status.Stored, last), last-min(u.logEnd, last)
	u.logEnd = last
	return min(2*(lacks+grown+1), heldBytesMax/max(meanBytes, 1))
}

func (u *Uploader) update(change func(*Status)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	was := u.status
	change(&u.status)
	if now := u.status; u.leading > 0 && was.State != Failing && now.State == Failing {
		u.log.Error("the archive is failing; writes go on, and it is tried again", "url", now.URL, "err", now.Error)
	} else if u.leading > 0 && was.State != OK && now.State == OK {
		u.log.Info("the archive is working", "url", now.URL, "timeline", now.Timeline, "from", now.From.String())
	}
}

func (u *Uploader) failed(err error) {
	u.update(func(s *Status) { s.State, s.Error = Failing, err.Error() })
}

// report publishes the run's status. err is an error of the node.
func (r *run) report(err error) {
	s := Status{
		URL: r.cfg.URL, State: OK, Timeline: r.writer.Run.Timeline, LastWrite: r.reach.lastWrite,
		PendingSince: r.oldest, Stored: r.stored.Index, Bytes: r.reach.bytes,
		Evidence: Evidence{Run: r.writer.Run.ID, Signed: r.signs.last.At, Base: r.reach.base},
		Settings: Settings{RecipientsOf: r.keys.of},
	}
	s.Settings.Retention, s.Settings.RetentionOf = r.retention()
	r.reach.describe(&s, r.stored)
	if r.behind && s.PendingSince == 0 {
		s.PendingSince = r.stored.Time
	}
	warnings := r.keeper.seen.describe(&s)
	s.Evidence.Searching = !r.keeper.seen.searched
	for _, note := range r.keeper.seen.predecessors {
		if !r.node.HasRestored() && !r.node.KnowsShard(note.cluster) { // Either may have changed since the last round.
			s.Notes = append(s.Notes, note.text)
			s.Evidence.Predecessor = cmp.Or(s.Evidence.Predecessor, note.cluster)
		}
	}
	if r.signs.err != nil && r.putError == nil {
		warnings = append(warnings, r.signs.err.Error())
	}
	if r.reach.whole && r.bases.err != nil {
		warnings = append(warnings, r.bases.err.Error())
	} else if err == nil {
		err = r.bases.err
	}
	s.Warning = strings.Join(warnings, "; also, ")
	if err = cmp.Or(r.putError, err); err != nil && err != errDeposed {
		s.State, s.Error = Failing, err.Error()
	}
	r.update(func(old *Status) {
		if r.bases.err != nil && !r.bases.running && r.bases.answers == r.demand.asked {
			s.Evidence.BaseError = r.bases.err.Error()
		}
		*old = s
	})
}
