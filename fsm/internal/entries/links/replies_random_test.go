package links

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// The trial uses the store of a node with 512 MiB of memory. docs/build/FAILURES.md states the share and the
// bounds for such a node.
const (
	trialMemoryBytes = 512 << 20
	trialShareBytes  = 2 << 20
)

var statedBoundsMiB = [classCount]int{8, 10, 14, 24, 25, 26, 28}

// sample is a kind of reply. Its class is written out, so that the test does not rest on classOf.
type sample struct {
	bytes  int
	writes bool
	class  class
}

var samples = []sample{
	{10, true, smallWrites}, {4 << 10, true, smallWrites}, {10_000, true, mediumWrites}, {64 << 10, true, mediumWrites},
	{100_000, true, largeWrites}, {900_000, true, largeWrites}, {5_000_000, true, hugeWrites},
	{10, false, smallReads}, {4 << 10, false, smallReads}, {10_000, false, mediumReads}, {64 << 10, false, mediumReads},
	{100_000, false, largeReads}, {900_000, false, largeReads},
}

// trialLink is a link, and what the test expects the store to have for it.
type trialLink struct {
	kept     keptReplies
	position int64
	records  [classCount][]trialRecord
	bytes    [classCount]int
}

type trialRecord struct {
	number int64
	data   []byte
	// added is the trial's clock when the record was added.
	added int
}

type storeTrial struct {
	t      *testing.T
	random *rand.Rand
	store  replyStore
	links  []trialLink
	noise  []byte
	clock  int
	// losses counts the records that each class has lost.
	losses *[classCount]int
}

func TestKeptRepliesFollowTheirRanks(t *testing.T) {
	noise := make([]byte, 6<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	var losses [classCount]int
	for seed := range testenv.Size(2, 40) {
		y := &storeTrial{
			t: t, random: rand.New(rand.NewPCG(uint64(seed), 0)), links: make([]trialLink, 60), noise: noise, losses: &losses,
			store: replyStore{bytesMax: link.KeptBytesMax(trialMemoryBytes)},
		}
		y.run()
		if t.Failed() {
			t.Fatalf("with seed %d, at reply %d", seed, y.clock)
		}
	}
	for c, lost := range losses {
		if lost == 0 {
			t.Errorf("class %d was never full", c)
		}
	}
}

// run adds many replies of one sample, mixed with replies of all other samples, and does so for each sample in turn.
func (y *storeTrial) run() {
	for _, i := range y.random.Perm(len(samples)) {
		flood := samples[i]
		for range 16 {
			l := &y.links[y.random.IntN(len(y.links))]
			y.beginBatch(l, reusedBytesMax)
			y.add(l, samples[y.random.IntN(len(samples))])
			for range 1 + y.random.IntN(min(600, 1+3_000_000/flood.bytes)) {
				y.add(l, flood)
			}
			y.add(l, samples[y.random.IntN(len(samples))])
		}
		y.checkContents()
	}
	for i := range y.links {
		y.beginBatch(&y.links[i], 0)
	}
	if y.store.queues != [classCount]queue{} {
		y.t.Errorf("%d bytes outlast their links", y.store.bytes())
	}
}

func (y *storeTrial) beginBatch(l *trialLink, reusedMax int) {
	y.store.clear(&l.kept, reusedMax)
	*l = trialLink{kept: l.kept}
}

func (y *storeTrial) add(l *trialLink, s sample) {
	if y.t.Failed() {
		return
	}
	y.clock++
	r := trialRecord{number: l.position, data: y.noise[y.random.IntN(1<<20):][:s.bytes:s.bytes], added: y.clock}
	l.position++
	before := l.kept.bytesIn(s.class)
	y.store.keep(&l.kept, r.number, r.data, s.writes)
	if before+s.bytes > trialShareBytes {
		if !s.writes {
			return
		}
		s.class = hugeWrites
	}
	l.records[s.class] = append(l.records[s.class], r)
	l.bytes[s.class] += s.bytes
	y.checkLosses(s.class)
}

// checkLosses is called after a reply of the class added has been stored. It checks that the store was allowed to drop
// the replies that are now missing.
func (y *storeTrial) checkLosses(added class) {
	charged := 0
	for c := range classCount {
		newestLost, oldestKept := 0, y.clock
		for i := range y.links {
			l := &y.links[i]
			charged += l.charge(c)
			newestLost = max(newestLost, y.forgetLost(l, c))
			if len(l.records[c]) > 0 {
				oldestKept = min(oldestKept, l.nextToGo(c).added)
			}
		}
		switch {
		case newestLost == 0:
		case c < added:
			y.t.Errorf("a reply of class %d has pushed out one of class %d", added, c)
		case charged <= statedBoundsMiB[c]<<20:
			y.t.Errorf("class %d loses a reply within its bound, at %d bytes", c, charged)
		case newestLost > oldestKept:
			y.t.Errorf("class %d loses reply %d, but keeps %d", c, newestLost, oldestKept)
		}
	}
}

// charge returns the most that the link's replies of a class may count against a bound, according to the manual: twice
// their size, and some more for each buffer.
func (l *trialLink) charge(c class) int {
	if c == hugeWrites {
		return 2*l.bytes[c] + len(l.records[c])*partOverheadBytes
	}
	return 2*l.bytes[c] + reusedBytesMax + partOverheadBytes + 8*len(l.records[c])
}

// nextToGo returns the record whose age decides when the link next loses replies of a class. That is the newest record,
// because a part is dropped as a whole. In hugeWrites, where each record is a part, it is the oldest record.
func (l *trialLink) nextToGo(c class) trialRecord {
	if c == hugeWrites {
		return l.records[c][0]
	}
	return l.records[c][len(l.records[c])-1]
}

// forgetLost removes from l the records of a class that the store has dropped. It returns the trial's clock at which
// the newest of those records was added, or 0 if none was dropped.
func (y *storeTrial) forgetLost(l *trialLink, c class) (newest int) {
	lost := 0
	if c == hugeWrites {
		lost = len(l.records[c]) - len(l.kept.huge)
	} else if l.kept.parts[c] == nil {
		lost = len(l.records[c])
	}
	for _, r := range l.records[c][:max(lost, 0)] {
		l.records[c] = l.records[c][1:]
		l.bytes[c] -= len(r.data)
		y.losses[c]++
		newest = r.added
	}
	return newest
}

// checkContents checks that the store has the expected records, and that its count of their memory is right.
func (y *storeTrial) checkContents() {
	var memory [classCount]int
	for i := range y.links {
		l := &y.links[i]
		got := l.kept.byNumber()
		for _, records := range l.records {
			for _, r := range records {
				if !bytes.Equal(got[r.number], r.data) {
					y.t.Errorf("reply %d has %d bytes that differ from its %d", r.added, len(got[r.number]), len(r.data))
				}
				delete(got, r.number)
			}
		}
		if len(got) > 0 {
			y.t.Errorf("link %d has %d replies too many", i, len(got))
		}
		for _, p := range append(l.kept.parts[:], l.kept.huge...) {
			if p != nil {
				memory[p.class] += cap(p.records) + partOverheadBytes
				for _, buf := range p.full {
					memory[p.class] += cap(buf)
				}
			}
		}
	}
	sum := 0
	for c, used := range memory {
		sum += used
		if sum > statedBoundsMiB[c]<<20 || used != y.store.queues[c].bytes {
			y.t.Errorf("class %d has %d bytes and counts %d, and %d with those above", c, used, y.store.queues[c].bytes, sum)
		}
	}
}
