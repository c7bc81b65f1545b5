package upload

import (
	"time"

	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// watch finds out whether another run of this cluster's id is alive. A copy of the cluster that was started from its
// volumes has the same id, and to each of the two the other looks like an earlier leader of its own.
//
// Their clocks need not agree, so the times in names prove nothing. A run counts as ended only once this leader has
// seen, by its own clock, that it added nothing for twice the time within which it had promised a sign of life.
type watch struct {
	began int64           // the log time at which this leader's first run began
	own   map[string]bool // the ids of its runs
	runs  map[string]life // all others, as last listed; nil before the first listing
	since time.Time       // when that was
	// quietAt is when all others count as ended, unless they add something.
	quietAt time.Time
	// stirs counts the listings that have shown something new since they last did.
	stirs int
	// rival is the id of a run that is surely alive, or "".
	rival string
}

// life is what a listing shows of a run.
type life struct {
	index  uint64 // of its last entry
	signed int64  // the time of its last sign of life
	latest int64  // that of its last entry or sign
	// every is how soon the last sign has promised another, or 0 if there is none.
	every time.Duration
}

// failoverAllowance lets a copy of the cluster elect another leader without counting as ended.
const failoverAllowance = 10 * time.Second

// patience returns how long a run must be silent to count as ended.
func (l life) patience() time.Duration {
	if l.every == 0 { // Its build leaves no signs, or it has not left one yet.
		return 2 * periodMax
	}
	return 2*min(l.every, periodMax) + failoverAllowance
}

func lives(s *archive.Shard) map[string]life {
	out := map[string]life{}
	for _, r := range s.Runs {
		out[r.ID] = life{index: r.End.Index, latest: r.End.Time}
	}
	for _, sign := range s.Signs {
		l := out[sign.Run]
		l.signed, l.latest, l.every = sign.At, max(l.latest, sign.At), sign.Every
		out[sign.Run] = l
	}
	return out
}

// look takes in a listing that began at a time.
func (w *watch) look(s *archive.Shard, listed time.Time) {
	before := w.runs
	w.runs = lives(s)
	for id := range w.own {
		delete(w.runs, id)
	}
	if before == nil {
		w.firstLook(s)
		return
	}
	stirred := false
	for id, l := range w.runs {
		if l.index <= before[id].index && l.signed <= before[id].signed {
			continue
		}
		stirred = true
		w.await(l)
		// A deposed leader may finish one upload, but it has nothing that is later than its successor's beginning.
		if l.latest > w.began || w.stirs > 0 {
			w.rival = id
		}
	}
	if stirred {
		w.stirs++
	} else if !listed.Before(w.quietAt) {
		w.stirs, w.rival = 0, ""
	}
}

func (w *watch) firstLook(s *archive.Shard) {
	w.since = time.Now()
	for _, l := range w.runs {
		if l.every != 0 {
			w.await(l)
		}
	}
	for _, t := range s.Timelines {
		if t.Sign == nil {
			w.await(life{})
		}
	}
}

func (w *watch) await(l life) {
	if until := time.Now().Add(l.patience()); until.After(w.quietAt) {
		w.quietAt = until
	}
}

// alone reports whether the listing that began at a time shows that no other run is alive. Even in an archive without
// one, the leader waits for two of its own periods, since a copy may have begun at the same moment.
func (w *watch) alone(listed time.Time, period time.Duration) bool {
	return w.stirs == 0 && !listed.Before(w.quietAt) && listed.Sub(w.since) >= 2*period
}
