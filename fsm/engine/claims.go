package engine

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/store"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

// ClaimSkipsMax returns how many deleted entries XREADGROUP CLAIM leaves in the pending list. Redis leaves all of them,
// and scans them again in each call. That would slow down every node without limit, so further ones are dropped, as
// XAUTOCLAIM would do.
func (m *State) ClaimSkipsMax() int {
	if m.Level < release.LevelCompat {
		return 0
	}
	return 100
}

// CanClaim reports whether XREADGROUP CLAIM would claim or drop an entry that was delivered no later than upTo.
func CanClaim(m *State, s *store.Stream, g *store.Group, upTo int64) bool {
	skips := m.ClaimSkipsMax()
	for p := range g.Oldest(upTo) {
		if _, exists := s.Log.Get(p.ID); exists || skips == 0 {
			return true
		}
		skips--
	}
	return false
}

// Claimable returns a key on which a blocked XREADGROUP CLAIM can claim a pending entry at time now.
func (m *State) Claimable(e *BlockedCall, now int64) (key string, ok bool) {
	group := e.Args[slices.IndexFunc(e.Args, func(arg []byte) bool { return IsOption(arg, "group") })+1]
	for _, key := range e.Keys {
		it := m.At(DBKey{e.DB, key})
		if it == nil || it.Expired(now) || it.Kind() != store.KindStream {
			continue
		}
		s := it.Value().Obj.(*store.Stream)
		if g := s.Group(group); g != nil && CanClaim(m, s, g, now-e.idle) {
			return key, true
		}
	}
	return "", false
}

// ServeClaims retries the blocked XREADGROUP CLAIM calls for which an entry has become idle enough.
func (m *State) ServeClaims(tx *Tx) {
	for _, e := range m.Blocked.Claims.Values() {
		if key, ok := m.Claimable(e, m.Now); ok {
			tx.Ready = key
			m.retry(tx, e, AttemptRetry)
		}
	}
}

// ReadOption returns the milliseconds of the BLOCK or CLAIM option of XREAD or XREADGROUP. The last occurrence wins.
func ReadOption(args [][]byte, name string) (millis int64, ok bool) {
	for i := 1; i < len(args) && !IsOption(args[i], "streams"); i++ {
		switch {
		case IsOption(args[i], "group"):
			i += 2
		case IsOption(args[i], name) && i+1 < len(args):
			i++
			millis, ok = command.ParseInt(args[i])
			ok = ok && millis >= 0
		case IsOption(args[i], "count"), IsOption(args[i], "block"), IsOption(args[i], "claim"):
			i++
		}
	}
	return millis, ok
}
