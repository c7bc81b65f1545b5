package piecewise

import (
	"bytes"
	"math/rand/v2"
	"runtime"
	"sync/atomic"
	"testing"
)

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // It cannot fail.
	return b
}

func TestResultsAreThoseOfOneCopy(t *testing.T) {
	for _, n := range []int{0, 1, pieceBytes - 1, pieceBytes, pieceBytes + 1, 2*pieceBytes + 7} {
		src := randomBytes(n)
		want := string(src)
		if got := Append(Append([]byte("head"), src), want); string(got) != "head"+want+want {
			t.Errorf("Append of %d bytes differs", n)
		}
		if got := Grow(src, 5); string(got) != want || cap(got) < n+5 {
			t.Errorf("Grow of %d bytes differs, or has the capacity %d", n, cap(got))
		}
		cloned := String(src)
		Copy(src, src[n/3:])
		if !bytes.HasPrefix(src, []byte(want[n/3:])) {
			t.Errorf("Copy within %d bytes differs", n)
		}
		if cloned != want {
			t.Errorf("String of %d bytes differs, or shares its bytes", n)
		}
	}
}

func TestAppendLeavesRoomForFraming(t *testing.T) {
	b := Append(nil, make([]byte, 2*pieceBytes))
	if framed := append(b, "\r\n"...); &framed[0] != &b[0] {
		t.Error("the line end has moved the value")
	}
}

func TestOtherGoroutinesRunDuringALongCopy(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const pieces = 16
	src := make([]byte, pieces*pieceBytes)
	dst := make([]byte, len(src))
	var turns atomic.Int64
	var stop atomic.Bool
	defer stop.Store(true)
	go func() {
		for !stop.Load() {
			turns.Add(1)
			runtime.Gosched()
		}
	}()
	Copy(dst, src)
	if n := turns.Load(); n < pieces/2 {
		t.Errorf("another goroutine had %d turns during %d pieces", n, pieces)
	}
}
