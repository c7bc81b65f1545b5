package store

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

// clockAt is the rules of a log at a time.
type clockAt int64

func (now clockAt) IsExpired(at int64) bool { return at != 0 && at <= int64(now) }
func (clockAt) HashSmallFieldsMax() int     { return HashSmallFieldsMax }

// A script's HRANDFIELD draws ranks, so every build must give each rank the same field.
func TestRanksOfAHashSkipItsExpiredFields(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{1, 40, HashSmallFieldsMax + 1, 9000} {
		h := NewHash(0)
		for i := range size {
			field := "field:" + strconv.Itoa(i)
			h.Put(clockAt(0), field, strconv.Itoa(i))
			if size == 40 || random.IntN(4) > 0 {
				h.SetDeadline(field, 1+random.Int64N(100))
			}
		}
		for _, now := range []clockAt{0, 1, 50, 100} {
			n, at := h.ByRank(now)
			rank := 0
			for want, wantValue := range h.Present(now) {
				if field, value := at(rank); field != want || value != wantValue {
					t.Fatalf("%d fields at %d: rank %d has %s, want %s", size, now, rank, field, want)
				}
				rank++
			}
			if n != rank {
				t.Errorf("%d fields at %d: %d ranks for %d fields", size, now, n, rank)
			}
		}
	}
}
