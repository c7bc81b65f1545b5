package redisimport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

const commandsText = "*1\r\n$4\r\nPING\r\n#TS:1700000000\r\n*2\r\n$6\r\nSELECT\r\n$1\r\n3\r\n\r\n*1\r\n$5\r\nMULTI\r\n" +
	"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\na\r\nb\r\n*1\r\n$4\r\nEXEC\r\n"

func TestCommands(t *testing.T) {
	for name, src := range map[string]io.Reader{
		"at once": strings.NewReader(commandsText), "byte by byte": iotest.OneByteReader(strings.NewReader(commandsText)),
	} {
		c := NewCommandReader(src, 100, 1000)
		u := Batch{DatabasesMax: 16, BytesMax: 1000}
		wholes := ""
		for {
			args, err := c.Next()
			if errors.Is(err, io.EOF) {
				break
			}
			if err == nil {
				err = u.Add(args)
			}
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			wholes += fmt.Sprint(u.Complete(), " ")
		}
		if c.Offset() != int64(100+len(commandsText)) || u.DB != 3 || u.Calls != 1 || wholes != "true true false false true " {
			t.Errorf("%s: offset %d, database %d, %d calls, %s", name, c.Offset(), u.DB, u.Calls, wholes)
		}
		if want := command.AppendCall(nil, 3, [][]byte{[]byte("SET"), []byte("k"), []byte("a\r\nb")[:4]}); !bytes.Equal(u.Body, want) {
			t.Errorf("%s: %q, want %q", name, u.Body, want)
		}
	}
}

// TestNewerCommands checks that Redis 8.8 commands and payloads are rewritten without changing the offsets.
func TestNewerCommands(t *testing.T) {
	newer := rdbtest.NewerValues()[0]
	var src []byte
	for _, call := range []string{
		"XADD s MAXLEN ~ 5 IDMP p i 5-1 idmp p", "XADD s IDMP p i * f v", "xadd s idmpauto p 5-2 f v", "XADD s * f v", "XADD s IDMP",
		"XTRIM s ACKED MAXLEN = 5 LIMIT 9", "XTRIM s MAXLEN ~ 5 LIMIT 9",
	} {
		src = respclient.AppendCommand(src, strings.Fields(call)...)
	}
	payload := rdbtest.Seal(append([]byte{newer.Type}, newer.Body...), newer.Version)
	src = respclient.AppendCommand(src, "RESTORE", "k", "0", payload)
	c := NewCommandReader(bytes.NewReader(src), 0, 1000)
	for _, want := range []string{
		"XADD s MAXLEN ~ 5 5-1 idmp p", "xadd s 5-2 f v", "XADD s * f v", "XADD s",
		"XTRIM s ACKED MAXLEN = 5", "XTRIM s MAXLEN ~ 5 LIMIT 9",
		"RESTORE k 0 " + rdbtest.Seal(append([]byte{byte(newer.As.Type)}, newer.As.Body...), rdb.VersionMax),
	} {
		args, err := c.Next()
		if got := string(bytes.Join(args, []byte(" "))); got != want || err != nil {
			t.Errorf("%q, %v, want %q", got, err, want)
		}
	}
	if _, err := c.Next(); !errors.Is(err, io.EOF) || c.Offset() != int64(len(src)) {
		t.Errorf("offset %d of %d, %v", c.Offset(), len(src), err)
	}
}

func TestCommandsTooLarge(t *testing.T) {
	c := NewCommandReader(strings.NewReader("*1\r\n$1001\r\n"), 0, 1000)
	if _, err := c.Next(); !errors.Is(err, ErrTooLarge) {
		t.Errorf("%v", err)
	}
}

// FuzzCommands checks that any input ends in EOF or a sentinel error, with sizes and offsets in bounds.
func FuzzCommands(f *testing.F) {
	f.Add([]byte(commandsText))
	f.Add([]byte("*2\r\n$-1\r\n"))
	f.Add([]byte("*1048576\r\n$536870912\r\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		const most = 1 << 16
		c := NewCommandReader(bytes.NewReader(data), 0, most)
		u := Batch{DatabasesMax: 16, BytesMax: most}
		for {
			args, err := c.Next()
			if err != nil {
				if !errors.Is(err, io.EOF) && !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrTooLarge) {
					t.Fatalf("%v", err)
				}
				return
			}
			size := 0
			for _, a := range args {
				size += len(a)
			}
			if size > most || c.Offset() > int64(len(data)) || c.Offset() <= c.StartOffset() {
				t.Fatalf("%d bytes, from %d to %d of %d", size, c.StartOffset(), c.Offset(), len(data))
			}
			if u.Add(args) != nil {
				return
			}
		}
	})
}

// sampleFile returns a file with a short, an empty and an expired key, and several that must be sent in parts.
func sampleFile() []byte {
	var b bytes.Buffer
	w := rdb.NewWriter(&b)
	w.Function("#!lua name=l")
	w.Database(2, 3, 1)
	w.Key("short", rdb.String, 0)
	w.String("s")
	w.Key("empty", rdb.Set, 0)
	w.Set(0, func(func(string) bool) {})
	w.Key("gone", rdb.String, 5)
	w.String(strings.Repeat("g", 100))
	w.Key("long", rdb.String, 1<<40)
	w.String(strings.Repeat("x", 100))
	w.Key("list", rdb.ListListpacks, 0)
	w.List(func(yield func([]byte) bool) { _ = yield(bytes.Repeat([]byte("l"), 100)) && yield([]byte("m")) })
	w.Key("hash", rdb.Hash, 0)
	w.Hash(1, func(yield func(string, string) bool) { yield("f", strings.Repeat("v", 100)) })
	_, _ = w.Close()
	return b.Bytes()
}

func TestFile(t *testing.T) {
	var got []string
	src := append(sampleFile(), "rest"...)
	f, err := OpenFile(bytes.NewReader(src), Options{RestoreBytesMax: 50, Temp: "t", Now: 10}, func(c *Call) error {
		words := fmt.Sprint(c.DB)
		for _, a := range c.Args {
			words += fmt.Sprintf(" %.12s", a)
		}
		if c.Barrier {
			words += " alone"
		}
		got = append(got, strings.ReplaceAll(words, "\x00", "."))
		return nil
	})
	for more := err == nil; more && err == nil; {
		more, err = f.Next()
	}
	testenv.Must(t, err)
	rest, err := io.ReadAll(f.Rest())
	if string(rest) != "rest" || err != nil || f.Offset() != int64(len(src)-4) || f.Keys != 4 || f.Expired != 1 || f.Empty != 1 {
		t.Errorf("%q follows, %v; offset %d, %d keys, %d expired", rest, err, f.Offset(), f.Keys, f.Expired)
	}
	for i, want := range []string{
		"0 FUNCTION LOAD #!lua name=l", "2 RESTORE short 0 ", "2 DEL t", "2 SET t xxxxxxxxxxxx", "2 PEXPIREAT t 109951162777",
		"2 RENAMENX t long alone", "2 DEL t", "2 DEL t", "2 RPUSH t llllllllllll m", "2 RENAMENX t list alone", "2 DEL t", "2 DEL t",
		"2 HSET t f vvvvvvvvvvvv", "2 RENAMENX t hash alone", "2 DEL t",
	} {
		if i >= len(got) || !strings.HasPrefix(got[i], want) {
			t.Errorf("call %d of %q: want %q", i, got, want)
			break
		}
	}
}

// FuzzFile checks that any file is read to its end or to an error, whatever the size limit.
func FuzzFile(f *testing.F) {
	f.Add(sampleFile(), 50)
	f.Add(sampleFile(), 1000)
	f.Fuzz(func(t *testing.T, data []byte, whole int) {
		calls := 0
		in, err := OpenFile(bytes.NewReader(data), Options{RestoreBytesMax: whole & 0xffff, Temp: "t"}, func(c *Call) error {
			calls++
			if len(c.Args) < 2 {
				t.Errorf("%q", c.Args)
			}
			return nil
		})
		for more := err == nil; more && err == nil; {
			more, err = in.Next()
		}
		if err == nil && in.Offset() > int64(len(data)) {
			t.Errorf("%d bytes of %d were read", in.Offset(), len(data))
		}
	})
}
