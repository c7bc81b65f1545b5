package samples

import "iter"

// Extent measures a part of a list.
type Extent struct{ Chunks, Samples int }

// LargestChunk bounds the extent of any chunk.
var LargestChunk = Extent{Chunks: 1, Samples: chunkSamplesMax}

// Resolver decides on the i-th sample of a merge, whose time is taken by an old value.
type Resolver func(i int, old float64) (value float64, allowed bool)

// Merge adds samples that are ordered by time, and not later than the last one of the list. Their times may repeat. It
// decodes and encodes each chunk that they fall into once.
func (l *List) Merge(late []Sample, resolve Resolver) (decoded Extent, encoded int) {
	in, out := buffers.Get().(*buffer), buffers.Get().(*buffer)
	defer buffers.Put(in)
	defer buffers.Put(out)
	for i := 0; i < len(late); {
		c := l.chunkFrom(late[i].Time)
		rest, _ := c.decode(c.count, in)
		decoded.add(c)
		merged, changed := out[:0], false
		for ; i < len(late) && late[i].Time <= c.end.time; i++ {
			for len(rest) > 0 && rest[0].Time <= late[i].Time {
				merged, rest = append(merged, rest[0]), rest[1:]
			}
			if last := len(merged) - 1; last < 0 || merged[last].Time < late[i].Time {
				merged, changed = append(merged, late[i]), true
			} else if value, allowed := resolve(i, merged[last].Value); allowed {
				merged[last].Value, changed = value, true
			}
		}
		if changed {
			merged = append(merged, rest...)
			l.replace(c, pack(merged, l.Format))
			encoded += len(merged)
		}
	}
	return decoded, encoded
}

func (e *Extent) add(c *Chunk) {
	e.Chunks++
	e.Samples += c.count
}

// Extent measures the whole list.
func (l *List) Extent() Extent { return Extent{Chunks: l.ChunkCount(), Samples: l.Len()} }

// TailExtent measures the last chunk.
func (l *List) TailExtent() Extent { return Extent{Chunks: 1, Samples: l.tail.count} }

// Reach measures the chunks into which the times of some ascending spans fall. It counts each once, and decodes none.
func (l *List) Reach(spans iter.Seq[Span]) (reached Extent) {
	covered := int64(-1)
	for span := range spans {
		for covered < span.To {
			c := l.chunkFrom(max(span.From, covered+1))
			if c == nil {
				return reached
			}
			reached.add(c)
			covered = c.end.time
		}
	}
	return reached
}
