package importer

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/fsm/rdb/rdbtest"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// textSource returns a connection to a source that answers each command with the next of the texts.
func textSource(t *testing.T, texts ...string) *sourceConn {
	near, far := net.Pipe()
	t.Cleanup(func() { _ = near.Close() })
	go func() {
		source := respclient.NewConn(far)
		source.Timeout = time.Hour
		for _, text := range texts {
			if _, err := source.Receive(); err == nil {
				_ = source.SendRaw(fmt.Appendf(nil, "$%d\r\n%s\r\n", len(text), text))
			}
		}
	}()
	return &sourceConn{&walker.Conn{Conn: respclient.NewConn(near)}}
}

func TestDryRunLooksIntoValues(t *testing.T) {
	im := triedImporter()
	v := im.newValueCheck(textSource(t, "db0:keys=1,expires=0,avg_ttl=0,subexpiry=0\r\n"))
	if v.covers("set") || v.covers("hash") || !v.covers("bitmap") {
		t.Errorf("safe: %q", v.safe)
	}
	plain, expiring := rdbtest.Seal([]byte("\x02\x01\x01m"), 17), rdbtest.Seal([]byte{35}, 17)
	v = im.newValueCheck(textSource(t, "db0:keys=2,expires=0,avg_ttl=0,subexpiry=1\r\n", plain, expiring))
	testenv.Must(t, v.run([]string{"plain", "guests"}))
	if got := im.unsupported.String(); !v.covers("set") || im.unsupported.n != 1 || !strings.Contains(got, `"guests": a set with`) {
		t.Errorf("safe: %q, unsupported: %s", v.safe, got)
	}
}
