package bufpool

import "testing"

func TestGrowKeepsContentAndMakesRoom(t *testing.T) {
	for n, want := range map[int]int{
		KeepBytes: 4, KeepBytes + 1: 128 << 10, 128 << 10: 128 << 10, 128<<10 + 1: 256 << 10, 2 << 20: 2 << 20, 2<<20 + 1: 4,
	} {
		for range 2 { // The second buffer may be a recycled one.
			b := Grow([]byte("head")[:4:4], n-4)
			if string(b) != "head" || cap(b) != want {
				t.Fatalf("room for %d: %q in %d bytes, want %d", n, b, cap(b), want)
			}
			if kept := Reset(b); len(kept) != 0 || (kept == nil) != (want > KeepBytes) {
				t.Fatalf("of %d bytes %d are kept", want, cap(kept))
			}
		}
	}
}

func TestBuffersOfOtherSizesAreNotPooled(t *testing.T) {
	short := make([]byte, 100<<10)
	Reset(short)
	if b := Grow(nil, 128<<10); &b[:1][0] == &short[0] {
		t.Fatal("a buffer was handed out as larger than it is")
	}
}
