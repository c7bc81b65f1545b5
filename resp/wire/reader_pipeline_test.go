package wire

import (
	"io"
	"strings"
	"testing"
)

func TestBufferGrowsForALongPipelineAndShrinksAgain(t *testing.T) {
	const pipelineBytes, laterCommands = 1 << 20, 1000
	for call, want := range map[string]int{
		"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n":                                    pipelineBufferBytes,
		"*2\r\n$3\r\nGET\r\n$4000\r\n" + strings.Repeat("k", 4000) + "\r\n": retainBufferBytes,
	} {
		pieces := []io.Reader{strings.NewReader(strings.Repeat(call, pipelineBytes/len(call)))}
		for range laterCommands {
			pieces = append(pieces, strings.NewReader("PING\r\n"))
		}
		r := NewReader(io.MultiReader(pieces...), &Limits{})
		r.SetAuthenticated(true)
		largest := 0
		for range pipelineBytes/len(call) + laterCommands {
			if _, err := r.Next(); err != nil {
				t.Fatal(err)
			}
			largest = max(largest, r.BufferBytes())
		}
		if largest != want || r.BufferBytes() != idleBufferBytes {
			t.Errorf("commands of %d bytes: the buffer grew to %d, and ended at %d", len(call), largest, r.BufferBytes())
		}
	}
}

func TestBufferGrowsForAPipelineThatArrivesInPieces(t *testing.T) {
	const call, calls = "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", 10_000
	for pieceBytes, want := range map[int]int{20 << 10: retainBufferBytes, 40 << 10: pipelineBufferBytes} {
		r := newAuthed(&chunks{data: []byte(strings.Repeat(call, calls)), sizes: []int{pieceBytes}}, nil)
		for range calls {
			if _, err := r.Next(); err != nil {
				t.Fatal(err)
			}
		}
		if got := r.BufferBytes(); got != want {
			t.Errorf("with pieces of %d bytes the buffer has %d, want %d", pieceBytes, got, want)
		}
	}
}
