package bufpool

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestChainIsAQueue(t *testing.T) {
	source := rand.NewChaCha8([32]byte{})
	random := rand.New(source)
	var c Chain
	var want []byte
	for range 2000 {
		first := c.First()
		if !bytes.HasPrefix(want, first) || c.Len() != len(want) || len(first) == 0 && len(want) > 0 {
			t.Fatalf("%d bytes of %d, and %d in the first piece", c.Len(), len(want), len(first))
		}
		if c.Cap() < c.Len() || c.Cap() > c.Len()+4*pieceBytes {
			t.Fatalf("%d bytes take %d", c.Len(), c.Cap())
		}
		switch random.IntN(4) {
		case 0:
			n := random.IntN(len(first) + 1)
			c.Discard(n)
			want = want[n:]
		case 1:
			piece := c.TakeFirst()
			want = want[piece.Len():]
			piece.Reset()
		default:
			p := make([]byte, random.IntN(1<<random.IntN(20)))
			_, _ = source.Read(p)
			c.Append(p)
			want = append(want, p...)
		}
	}
	c.Reset()
	if c.Cap() != 0 {
		t.Errorf("an empty chain takes %d bytes", c.Cap())
	}
}
