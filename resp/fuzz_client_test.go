package resp_test

import (
	"bytes"
	"io"
	"net"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// FuzzStrangers checks that no input from an unauthenticated client, or from a user restricted to r:*, can read or
// change another key or stop the server.
func FuzzStrangers(f *testing.F) {
	const hidden = "what only others may see"
	for _, lines := range []string{
		"GET w:1\r\nSET r:1 x\r\nGET r:1\r\n", "*2\r\n$3\r\nGET\r\n$3\r\nw:1\r\n", "COPY w:1 r:1\r\nGET r:1\r\n", "RENAME w:1 r:2\r\nDUMP r:2\r\n",
		"EVAL \"return redis.call('get','w:1')\" 0\r\n", "EVAL \"return redis.pcall('get',KEYS[1])\" 1 w:1\r\n", "MULTI\r\nGET w:1\r\nEXEC\r\n",
		"LPUSH r:l 1\r\nSORT r:l BY nosort GET w:*\r\n", "HELLO 3 AUTH guest x\r\nMGET r:1 w:1\r\n", "WATCH w:1\r\n",
		"SUBSCRIBE r\r\nPUBLISH r x\r\n", "OBJECT FREQ w:1\r\nSTRLEN w:1\r\nBITCOUNT w:1\r\n", "ACL SETUSER guest ~*\r\n", "CLIENT TRACKING on BCAST\r\n",
		"SELECT 1\r\nSWAPDB 0 1\r\nMOVE w:1 1\r\n", "LCS w:1 r:1\r\n", "BITOP NOT r:2 w:1\r\nGET r:2\r\n", "KEYS *\r\nSCAN 0\r\nRANDOMKEY\r\n",
	} {
		f.Add([]byte(lines))
	}
	s := resptest.Start(f, "requirepass boss")
	boss := s.Dial(f)
	for _, words := range [][]string{
		{"AUTH", "boss"}, {"ACL", "SETUSER", "guest", "on", ">x", "~r:*", "&r*", "+@all", "-@dangerous", "-@blocking", "-@admin"}, {"SET", "w:1", hidden},
	} {
		if v, err := boss.Do(words...); err != nil || v.IsError() {
			f.Fatal(words, v, err)
		}
	}
	f.Fuzz(func(t *testing.T, in []byte) {
		if bytes.Contains(in, []byte("boss")) {
			t.Skip("it knows the password")
		}
		for _, first := range []string{"", "AUTH guest x\r\n"} {
			if out := converse(t, s.Addr, append([]byte(first), in...)); bytes.Contains(out, []byte(hidden)) {
				t.Errorf("after %q: %q shows %q", first, in, out)
			}
		}
		var v respclient.Value
		var err error
		if v, err = boss.Do("GET", "w:1"); err != nil || v.Str != hidden {
			t.Fatalf("after %q the key is %v, %v", in, v, err)
		}
	})
}

// converse sends in, half-closes, and returns all output.
func converse(t *testing.T, addr string, in []byte) []byte {
	conn, err := net.Dial("tcp", addr)
	testenv.Must(t, err)
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(10 * time.Second))
	go func() {
		_, _ = conn.Write(in)
		_ = conn.(*net.TCPConn).CloseWrite()
	}()
	out, err := io.ReadAll(conn)
	if e, ok := err.(net.Error); ok && e.Timeout() {
		t.Errorf("%q is not answered", in)
	}
	return out
}
