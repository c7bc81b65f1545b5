package terminal

import (
	"io"
	"strings"
	"testing"
	"time"
)

func TestProgressText(t *testing.T) {
	p := NewProgress(io.Discard)
	p.Begin("sent", 1<<20)
	p.Update(1<<18, 7)
	if got := p.Text(time.Second); got != " 25% sent 256.0 KiB of 1.0 MiB, 7 keys, 256.0 KiB/s, 3s left" {
		t.Errorf("%q", got)
	}
	p.Terminal = true
	if got := p.Text(time.Second); !strings.HasPrefix(got, "[======="+strings.Repeat(" ", barWidth-7)+"]  25% ") {
		t.Errorf("%q", got)
	}
}

func TestRunningStageIsNeverComplete(t *testing.T) {
	p := NewProgress(io.Discard)
	p.Begin("sent", 1000)
	for bytes, ending := range map[int64]string{999: ", 1s left", 1000: ", finishing", 5000: ", finishing"} {
		p.Update(bytes, 0)
		if got := p.Text(time.Second); !strings.HasPrefix(got, " 99% ") || !strings.HasSuffix(got, ending) {
			t.Errorf("after %d bytes: %q", bytes, got)
		}
	}
}

func TestShellWord(t *testing.T) {
	for in, want := range map[string]string{"": "''", "a/b-c": "a/b-c", "a b": "'a b'", "it's": `'it'\''s'`, "$x": "'$x'",
		"a=b": "a=b", "=b": "'=b'"} {
		if got := ShellQuote(in); got != want {
			t.Errorf("%q: %s", in, got)
		}
	}
}
