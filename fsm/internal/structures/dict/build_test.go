package dict

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

func TestBigOfAgreesWithAdd(t *testing.T) {
	defer func(was uint64) { hashMask = was }(hashMask)
	rng := rand.New(rand.NewPCG(1, 2))
	for _, hashMask = range []uint64{hashMask, 0xfff00000000000ff, 0} {
		for _, n := range []int{0, 1, builtWidth, builtWidth + 1, 500, builtWidth*builtWidth + 1, 4000} {
			name := func() string { return strings.Repeat(strconv.Itoa(rng.IntN(1+50*n)), rng.IntN(16)) }
			entries, m := make([]Entry[string], n), model{want: map[string]string{}}
			var added Dict[string]
			added.makeTree()
			for i := range entries {
				entries[i] = Entry[string]{name(), strconv.Itoa(i)}
				if added.Add(entries[i].Name, entries[i].Value) {
					m.want[entries[i].Name] = entries[i].Value
				}
			}
			m.Dict = BigOf(entries)
			m.check(t)
			if !m.Big() || m.Texts() != added.Texts() {
				t.Fatalf("%d entries: the strings take %+v, want %+v", n, m.Texts(), added.Texts())
			}
			for _, e := range entries {
				m.change(t, rng, name(), false)
				m.change(t, rng, e.Name, true)
			}
			m.check(t)
		}
	}
}
