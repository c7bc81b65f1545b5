package fsm

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// machineTarget runs scripts on replicas.
type machineTarget struct{ r *replicas }

func (t machineTarget) Open() (replytest.Conn, error) { return &machineConn{r: t.r, proto: 2}, nil }

func (t machineTarget) Wait(d time.Duration) { t.r.now += d.Milliseconds() }

type machineConn struct {
	r         *replicas
	db, proto int
}

func (*machineConn) Close() error { return nil }

func (c *machineConn) Do(args ...string) (v respclient.Value, err error) {
	switch strings.ToLower(args[0]) {
	case "select":
		c.db, err = strconv.Atoi(args[1])
	case "hello":
		c.proto, err = strconv.Atoi(args[1])
	default:
		return c.r.do(c.db, c.proto, args), nil
	}
	return respclient.Value{Kind: respclient.Simple, Str: "OK"}, err
}

func loadScripts(t testing.TB) []*replytest.Script {
	t.Helper()
	scripts, err := replytest.Load("testdata/script")
	testenv.Must(t, err)
	return scripts
}

// TestScripts runs every script on the bare state machine. integration/compat runs the same scripts against
// redis-server.
func TestScripts(t *testing.T) {
	for _, s := range loadScripts(t) {
		t.Run(s.Name, func(t *testing.T) {
			if s.Server {
				t.Skip("needs a server")
			}
			r := newReplicas(t)
			res, err := s.Run(machineTarget{r})
			testenv.Must(t, err)
			for _, d := range res.Differences {
				t.Error(d)
			}
			r.agree()
		})
	}
}
