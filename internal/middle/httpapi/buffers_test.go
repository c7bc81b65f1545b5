package httpapi

import (
	"bytes"
	"io"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/internal/base/netio/mempipe"
)

func TestPlainBytesEndsAtTheFirstEscape(t *testing.T) {
	for filler := range 256 {
		if needsEscape(byte(filler)) {
			continue
		}
		text := bytes.Repeat([]byte{byte(filler)}, 19)
		for at := range text {
			for c := range 256 {
				text[at] = byte(c)
				want := len(text)
				if needsEscape(byte(c)) {
					want = at
				}
				if got := plainBytes(text); got != want {
					t.Fatalf("%q: got %d, want %d", text, got, want)
				}
			}
			text[at] = byte(filler)
		}
	}
}

func TestSendKnowsWhetherACommandMayHaveRun(t *testing.T) {
	const command = "PING\r\n"
	for _, waiting := range []bool{false, true} {
		for taken := range len(command) + 1 {
			synctest.Test(t, func(t *testing.T) {
				near, far := mempipe.New()
				begin := make(chan struct{})
				go func() {
					if !waiting {
						<-begin
					}
					_, _ = io.ReadFull(far, make([]byte, taken))
					_ = far.Close()
				}()
				synctest.Wait()
				sent := make(chan bool)
				go func() { sent <- newSession(near).send([]byte(command)) }()
				synctest.Wait()
				close(begin)
				if got := <-sent; got != (taken > 0) {
					t.Errorf("after %d bytes were taken, send returns %v", taken, got)
				}
			})
		}
	}
}
