package mux

import (
	"bytes"
	"crypto/rand"
	"io"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/internal/base/netio/sockio"
	"github.com/redoubtdb/redoubt/internal/base/process/bufpool"
)

func TestTakenPiecesEarnCredit(t *testing.T) {
	inMemory(t, func(t *testing.T, p *pair) {
		near, far := p.open()
		_, drained, err := near.TakeNow()
		expect(t, "nothing has arrived", drained && err == sockio.ErrWouldBlock, true)
		text := make([]byte, windowBytesMax+queueBytesMax)
		_, _ = rand.Read(text)
		go func() {
			_, _ = far.Write(text)
			_ = far.Close()
		}()
		var got []byte
		for err = nil; err == nil; {
			synctest.Wait()
			var piece bufpool.Queue
			piece, drained, err = near.TakeNow()
			expect(t, "drained", drained, err != nil)
			got = append(got, piece.Bytes()...)
			piece.Reset()
		}
		expect(t, "end", err, io.EOF)
		expect(t, "all has arrived", bytes.Equal(got, text), true)
	})
}
