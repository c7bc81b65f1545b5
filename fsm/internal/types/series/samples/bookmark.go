package samples

// bookmark is a place within a chunk from which decoding can go on. It is a cache that no snapshot has, so it must
// affect neither results nor the counts of decoded samples.
type bookmark struct {
	// cursor follows the first count samples of the chunk. No other sample of it is earlier than next.
	cursor
	count int
	next  int64
}

// startFor returns where to begin decoding a chunk, for its samples from a time on.
func (l *List) startFor(c *Chunk, t int64) bookmark {
	if b := l.bookmark; b != nil && b.time < t && c.Span().Has(b.time) {
		return *b
	}
	return bookmark{cursor: cursorAt(c.first), count: 1, next: c.first.Time}
}

// Bookmark makes reads that begin at a time quick. It is a write, which costs little if that time advances steadily.
func (l *List) Bookmark(t int64) {
	c := l.chunkFrom(t)
	if c == nil || t <= c.first.Time {
		return
	}
	b := l.startFor(c, t)
	var one [1]Sample
	for ahead := b.cursor; b.next < t; b.next = ahead.time {
		ahead.decode(c.words, one[:])
		if ahead.time < t {
			b.cursor = ahead
			b.count++
		}
	}
	if l.bookmark == nil {
		l.bookmark = new(bookmark)
	}
	*l.bookmark = b
}

// KnownSince returns a lower bound of the number of samples from a time on, without decoding any. It stops counting
// once it has enough. None of the samples that it has counted precedes earliest. Nodes may differ in both results.
func (l *List) KnownSince(t int64, enough int) (n int, earliest int64) {
	for c := range l.Chunks(Span{From: t, To: Always.To}, Descending) {
		earliest = max(c.first.Time, t)
		if t <= c.first.Time {
			n += c.count
		} else if b := l.startFor(c, t); t <= b.next {
			n += c.count - b.count
		}
		if n >= enough {
			break
		}
	}
	return n, earliest
}
