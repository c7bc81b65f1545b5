package rollback

import "errors"

var errNoMajority = errors.New("no majority has said whether it has started from old copies")

// MayHaveLostWrites reports whether a new leader's log may lack entries that were once committed, because no majority
// of the voters is known to be intact. It asks them, and must be called before the leader serves. The evidence lasts
// until then, also if this leader fails: a node is behind until it has applied the log of a leader that serves.
func (r *Monitor) MayHaveLostWrites() (bool, error) {
	type standing uint8
	const (
		intact standing = iota
		behind
		silent
	)
	own := r.report()
	ask := func(id string) standing {
		theirs, err := own, error(nil)
		if id != r.cfg.ID {
			s, _ := r.cfg.Raft.Server(id)
			theirs, err = r.call(r.cfg.RPC.TargetByID(s), own)
		}
		switch {
		case theirs.Behind:
			return behind
		case err == nil:
			return intact
		}
		return silent
	}
	answers := make(chan standing, len(own.Voters))
	for _, id := range own.Voters {
		r.cfg.Life.Go(func() { answers <- ask(id) })
	}
	var count [silent + 1]int
	for range own.Voters {
		select {
		case answer := <-answers:
			count[answer]++
		case <-r.cfg.Stopping:
			return false, errNoMajority
		}
		if count[intact] > len(own.Voters)/2 {
			return false, nil
		}
	}
	if count[behind] == 0 {
		return false, errNoMajority
	}
	return true, nil
}
