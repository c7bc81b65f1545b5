package resptest

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Fake runs a server that replies with the result of answer until the test ends, and returns its address. An empty
// answer closes the connection. A command whose name is no text, such as the tools' probe of a port, is refused
// without asking answer.
func Fake(t *testing.T, answer func(words []string) string) string {
	t.Helper()
	return testenv.Serve(t, func(nc net.Conn) {
		rd := wire.NewReader(nc, nil)
		for {
			args, err := rd.Next()
			if err != nil {
				return
			}
			out := "-ERR unknown command\r\n"
			if len(args) == 0 || utf8.Valid(args[0]) {
				out = answer(strings.Fields(string(bytes.Join(args, []byte(" ")))))
			}
			if _, err := nc.Write([]byte(out)); err != nil || out == "" {
				return
			}
		}
	})
}
