package psync

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

// scripted is a connection that replays canned input.
type scripted struct {
	net.Conn
	input io.Reader
	sent  bytes.Buffer
}

func (c *scripted) Read(b []byte) (int, error)       { return c.input.Read(b) }
func (c *scripted) Write(b []byte) (int, error)      { return c.sent.Write(b) }
func (c *scripted) SetReadDeadline(time.Time) error  { return nil }
func (c *scripted) SetWriteDeadline(time.Time) error { return nil }

func scriptedLink(text string) *Link {
	c := &scripted{input: strings.NewReader(text)}
	return newLink(c, bufio.NewReader(c))
}

func TestPsync(t *testing.T) {
	const id = "0123456789012345678901234567890123456789"
	for input, want := range map[string]PsyncReply{
		"\n\n+FULLRESYNC " + id + " 42\r\n": {Full: true, ReplID: id, Offset: 42},
		"+CONTINUE\r\n":                     {ReplID: "mine", Offset: 7},
		"+CONTINUE " + id + "\r\n":          {ReplID: id, Offset: 7},
	} {
		if got, err := scriptedLink(input).Psync("mine", 7); err != nil || got != want {
			t.Errorf("%q: %+v, %v", input, got, err)
		}
	}
	for _, input := range []string{"", "-LOADING it loads\r\n", "+FULLRESYNC " + id + "\r\n", "+FULLRESYNC " + id + " x\r\n", "+OK\r\n", ":1\r\n"} {
		if got, err := scriptedLink(input).Psync("mine", 7); err == nil {
			t.Errorf("%q: %+v", input, got)
		}
	}
	l := scriptedLink("+CONTINUE\r\n")
	if _, err := l.Psync("", 0); err == nil {
		t.Error("a source went on with what had not begun")
	}
	if sent := l.Conn.(*scripted).sent.String(); !strings.Contains(sent, "$5\r\nPSYNC\r\n$1\r\n?\r\n$2\r\n-1\r\n") {
		t.Errorf("%q", sent)
	}
}

func TestRefusalDoesNotRepeatThePassword(t *testing.T) {
	l := scriptedLink("+PONG\r\n-ERR unknown command 'AUTH', with args beginning with: 'secret' \r\n")
	if err := l.authenticate(Options{Password: "secret"}); err == nil || strings.Contains(err.Error(), "secret") {
		t.Errorf("%v", err)
	}
}

// The replica must terminate on any input from the source.
func FuzzSource(f *testing.F) {
	empty := "REDIS0011\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	mark := strings.Repeat("m", 40)
	f.Add([]byte("+FULLRESYNC a 1\r\n\n$18\r\n" + empty + "*1\r\n$4\r\nPING\r\n"))
	f.Add([]byte("+FULLRESYNC a 1\r\n$EOF:" + mark + "\r\n" + empty + mark + "*2\r\n$6\r\nSELECT\r\n$1\r\n1\r\n"))
	f.Add([]byte("+CONTINUE a\r\n*1\r\n$4\r\nPING\r\n"))
	f.Fuzz(func(t *testing.T, input []byte) {
		l := scriptedLink(string(input))
		answer, err := l.Psync("b", 1)
		if err != nil {
			return
		}
		var rest io.Reader = l.Reader
		if answer.Full {
			src, _, mark, err := l.Payload()
			if err != nil {
				return
			}
			file, err := redisimport.OpenFile(src, redisimport.Options{RestoreBytesMax: 100, Temp: "t"}, func(*redisimport.Call) error { return nil })
			for more := err == nil; more && err == nil; {
				more, err = file.Next()
			}
			if err != nil {
				return
			}
			if mark != "" {
				rest = file.Rest()
				_, _ = io.CopyN(io.Discard, rest, int64(len(mark)))
			}
		}
		c := redisimport.NewCommandReader(rest, answer.Offset, 1<<16)
		for err == nil {
			_, err = c.Next()
		}
		if !errors.Is(err, io.EOF) && !errors.Is(err, redisimport.ErrCorrupt) && !errors.Is(err, redisimport.ErrTooLarge) {
			t.Errorf("%v", err)
		}
	})
}
