package quicklist

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// fork returns a model of a copy, such as a script changes.
func (m *model) fork() *model {
	return &model{t: m.t, rng: m.rng, list: m.list.Copy(), want: slices.Clone(m.want)}
}

// smallStep applies one operation, mostly at an end. Its text is unique, so that an overwritten element shows.
func (m *model) smallStep(text string) {
	switch n, op := len(m.want), m.rng.IntN(20); {
	case op < 11 || n == 0:
		m.push(m.end(), text)
	case op < 17:
		m.pop(m.end())
	case op == 17:
		i := m.rng.IntN(n)
		m.list.Set(i, []byte(text))
		m.want[i] = text
	case op == 18:
		i := m.rng.IntN(n)
		m.list.Insert(i, []byte(text))
		m.want = slices.Insert(m.want, i, text)
	default:
		m.remove(m.end(), 1, m.want[m.rng.IntN(n)])
	}
}

// Each round changes any of several versions of a list, or a copy of that version. This covers commits, rollbacks,
// snapshots and COPY.
func TestCopiesThatShareSpareCapacityStayApart(t *testing.T) {
	for seed := range testenv.Size[uint64](10, 100) {
		rng := rand.New(rand.NewPCG(seed, 3))
		versions := []*model{{t: t, rng: rng}, {t: t, rng: rng}, {t: t, rng: rng}, {t: t, rng: rng}}
		for round := range 1000 {
			m := versions[rng.IntN(len(versions))]
			if rng.IntN(4) > 0 {
				m = m.fork()
				versions[rng.IntN(len(versions))] = m
			}
			for step := range rng.IntN(4) {
				m.smallStep(strconv.Itoa(4*round+step) + string(make([]byte, rng.IntN(1+int(seed%5)*50))))
			}
			for _, v := range versions {
				check(t, rng, &v.list, v.want)
			}
		}
	}
}

// After the insertion, the last element lies beyond the bytes that were in use when the spare capacity was shared.
func TestAnInsertionEndsTheClaims(t *testing.T) {
	m := &model{t: t, rng: rand.New(rand.NewPCG(1, 3))}
	for range 10 {
		m.push(Back, "a")
	}
	m = m.fork()
	m.push(Back, "b")
	m.list.Insert(1, []byte("c"))
	m.want = slices.Insert(m.want, 1, "c")
	other := m.fork()
	other.pop(Back)
	other.push(Back, "d")
	check(t, m.rng, &m.list, m.want)
}

func TestPushesToNewCopiesSeldomCopyTheChunk(t *testing.T) {
	const pushes = 10_000
	for _, e := range []End{Front, Back} {
		var l List
		var buffer *byte
		copies := 0
		for range pushes {
			l = l.Copy()
			l.Push(e, make([]byte, 30))
			if now := &l.chunks.end(e).packed.all[0]; now != buffer {
				buffer = now
				copies++
			}
		}
		if copies > pushes/20 {
			t.Errorf("end %d: %d pushes have used %d buffers", e, pushes, copies)
		}
	}
}

// Spare capacity is not accounted for, so a chunk that will not grow must not keep much.
func TestFullChunksOfCopiesKeepLittleSpareCapacity(t *testing.T) {
	for size := range 40 {
		var l List
		for range 3 * chunkElementsMax {
			l = l.Copy()
			l.Push(Back, make([]byte, size))
		}
		if d := l.chunks.at(1).packed; cap(d.all) > d.len()+d.len()/4 {
			t.Errorf("elements of %d bytes: %d bytes are in a buffer of %d", size, d.len(), cap(d.all))
		}
	}
}
