package resp_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testcert"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// serverTLS returns a configuration with a fresh certificate.
func serverTLS(t *testing.T) *tls.Config {
	t.Helper()
	return &tls.Config{Certificates: []tls.Certificate{testcert.SelfSigned(t, "server", time.Hour).Certificate}}
}

// Waking a reader for pushes loses no input, even in the middle of a TLS record.
func TestPushesOverTLS(t *testing.T) {
	for _, noLoops := range []bool{false, true} {
		pushOverTLS(t, resptest.StartWith(t, func(o *resp.Options) { o.TLS, o.NoEventLoops = serverTLS(t), noLoops }))
	}
}

func pushOverTLS(t *testing.T, s *resptest.Server) {
	const rounds = 200
	raw := must(net.Dial("tcp", s.TLSAddr))
	c := respclient.NewConn(tls.Client(pieces{raw}, &tls.Config{InsecureSkipVerify: true}))
	defer c.Close()
	text(t, c, "HELLO", "3")
	subscribe(t, c, "SUBSCRIBE", "ch")
	p := s.Dial(t)
	for n := range rounds {
		send(t, c, "ECHO", strings.Repeat("e", 100)+fmt.Sprint(n))
		expect(t, p, "1", "PUBLISH", "ch", fmt.Sprint(n))
		echoed, pushed := false, false
		for !echoed || !pushed {
			v, err := c.Receive()
			switch {
			case err != nil:
				t.Fatal(err)
			case v.Kind == respclient.Push:
				pushed = v.Strings()[2] == fmt.Sprint(n)
			default:
				echoed = strings.TrimLeft(v.Str, "e") == fmt.Sprint(n)
			}
		}
	}
}

// pieces is a connection that sends few bytes at a time.
type pieces struct{ net.Conn }

func (p pieces) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var k int
		k, err = p.Conn.Write(b[n:min(n+7, len(b))])
		n += k
	}
	return n, err
}
