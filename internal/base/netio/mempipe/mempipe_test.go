package mempipe

import (
	"bytes"
	"crypto/rand"
	"io"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

type result struct {
	n   int
	err error
}

// begin starts a Read or Write, and returns once that has ended or waits.
func begin(call func([]byte) (int, error), b []byte) <-chan result {
	done := make(chan result, 1)
	go func() {
		n, err := call(b)
		done <- result{n, err}
	}()
	synctest.Wait()
	return done
}

func expect[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestOfferReachesOnlyAReadThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New()
		expect(t, "without a reader", a.Offer([]byte("lost")), 0)
		got := make([]byte, 4)
		read := begin(b.Read, got)
		expect(t, "with a reader", a.Offer([]byte("ab"), nil, []byte("cde"), []byte("f")), 4)
		expect(t, "read", <-read, result{n: 4})
		expect(t, "text", string(got), "abcd")
		expect(t, "after the Read", a.Offer([]byte("e")), 0)

		read = begin(b.Read, got)
		_ = b.Close()
		expect(t, "after a close", a.Offer([]byte("e")), 0)
		expect(t, "read after a close", <-read, result{0, io.ErrClosedPipe})
	})
}

// The HTTP API concludes from this count whether a command may have run.
func TestWriteCountsOnlyWhatWasRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New()
		written := begin(a.Write, []byte("abcde"))
		expect(t, "read", <-begin(b.Read, make([]byte, 2)), result{n: 2})
		expect(t, "unread", b.Unread(), 3)
		expect(t, "closed before", a.PeerClosed(), false)
		_ = b.Close()
		expect(t, "written", <-written, result{2, io.ErrClosedPipe})
		expect(t, "closed after", a.PeerClosed(), true)
		expect(t, "end", <-begin(a.Read, make([]byte, 1)), result{0, io.EOF})
	})
}

func TestWhatWasWrittenIsReadDespiteAClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New()
		read := begin(b.Read, make([]byte, 8))
		expect(t, "offered", a.Offer([]byte("abc")), 3)
		_, _ = a.Close(), b.Close()
		expect(t, "read", <-read, result{n: 3})
	})
}

func TestDeadlinesEndAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := New()
		read, written := begin(a.Read, make([]byte, 1)), begin(a.Write, []byte("x"))
		_ = a.SetReadDeadline(time.Unix(1, 0))
		expect(t, "read", <-read, result{0, os.ErrDeadlineExceeded})
		_ = a.SetWriteDeadline(time.Now().Add(time.Hour))
		expect(t, "written", <-written, result{0, os.ErrDeadlineExceeded})
		expect(t, "unread", b.Unread(), 0)
		_ = a.SetDeadline(time.Time{})
		read = begin(a.Read, make([]byte, 1))
		expect(t, "written later", <-begin(b.Write, []byte("y")), result{n: 1})
		expect(t, "read later", <-read, result{n: 1})
	})
}

func TestBytesKeepTheirOrder(t *testing.T) {
	a, b := New()
	text := make([]byte, 1<<20)
	_, _ = rand.Read(text)
	go func() {
		defer a.Close()
		for piece := range slices.Chunk(text, 777) {
			_, _ = a.Write(piece[a.Offer(piece):])
		}
	}()
	if got, err := io.ReadAll(b); err != nil || !bytes.Equal(got, text) {
		t.Errorf("got %d other bytes, and %v", len(got), err)
	}
}
