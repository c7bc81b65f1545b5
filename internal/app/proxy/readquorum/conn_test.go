package readquorum

import (
	"context"
	"slices"
	"testing"
)

// Each reply must use up exactly one question, or a later read would be confirmed by an earlier answer.
func TestEachReplyIsOneAnswer(t *testing.T) {
	const replies = "$2\r\n{}\r\n+{}\r\n-{}\r\n$-1\r\n*1\r\n$2\r\n{}\r\n$3\r\n{ }\r\n"
	want := []string{"{}", "", "", "", "", "{ }"}
	for size := 1; size <= len(replies); size++ {
		var got []string
		c := &conn{input: make([]byte, 0, answerBytesMax)}
		c.take = func(_ *conn, answer []byte) { got = append(got, string(answer)) }
		c.ctx, c.close = context.WithCancel(t.Context())
		arrive := func(piece []byte) { c.received(copy(c.input[len(c.input):cap(c.input)], piece), nil) }
		for piece := range slices.Chunk([]byte(replies), size) {
			arrive(piece)
		}
		if !slices.Equal(got, want) || c.ctx.Err() != nil {
			t.Errorf("pieces of %d bytes give %q, and the error %v", size, got, c.ctx.Err())
		}
		arrive([]byte("{}\r\n"))
		if len(got) != len(want) || c.ctx.Err() == nil {
			t.Errorf("what is not RESP leaves the answers %q, and the error %v", got, c.ctx.Err())
		}
	}
}
