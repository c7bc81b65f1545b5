package members

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/contract/link/referral"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// clientPorts adds the port 6379 to the nodes of a fakeCluster, whose lock guards the fields.
type clientPorts struct {
	*fakeCluster
	refusal string
	open    string // ends the addresses of the standalone ports
}

func (c *clientPorts) Dial(ctx context.Context, addr string) (net.Conn, error) {
	var now clientPorts
	c.change(func() { now = *c })
	if strings.HasSuffix(addr, now.open) {
		return c.fakeCluster.Dial(ctx, addr)
	}
	if !strings.HasSuffix(addr, ":6379") {
		return nil, errors.New("refused")
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		if _, err := respclient.NewConn(far).Receive(); err == nil {
			fmt.Fprintf(far, "-%s\r\n", now.refusal)
		}
	}()
	return near, nil
}

func referTo(cluster string, port, tlsPort uint16) string {
	return referral.Referral{Cluster: cluster, Port: port, TLSPort: tlsPort}.String()
}

func startAtClientPort(t *testing.T, refusal string) (*scene, *clientPorts) {
	s := newScene(t)
	s.set("abc", "a", 1)
	ports := &clientPorts{fakeCluster: s.fakeCluster, refusal: refusal, open: ":1"}
	s.dir = Start(Config{
		Seeds: []string{"c:6379"}, Dial: clusterclient.Options{Network: ports, Password: "secret"},
		SilenceMax: 10 * time.Second, NoteLinks: func() {}, Log: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(s.dir.Close)
	time.Sleep(time.Second)
	return s, ports
}

func TestClientPortYieldsToTheStandalonePort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, ports := startAtClientPort(t, referTo("ours", 1, 0))
		if st := s.dir.Status(); !st.Led || st.Known != 3 || st.Trouble != "" {
			t.Fatalf("at the start: %+v", st)
		}
		s.change(func() {
			ports.refusal = referTo("ours", 2, 0)
			ports.open = ":2"
			s.silenced = s.dials
		})
		time.Sleep(time.Minute)
		if st := s.dir.Status(); !st.Ready {
			t.Fatalf("after a change of the port: %+v", st)
		}
	})
}

func TestClientPortThatLeadsNowhere(t *testing.T) {
	for refusal, want := range map[string]string{
		referral.Prefix:         "before 1.2.0",
		referTo("ours", 0, 0):   "has no standalone-port",
		referTo("ours", 0, 1):   "tls-standalone-port 1 with --tls",
		referTo("ours", 2, 0):   "is not reached at c:2",
		referTo("theirs", 1, 0): "another cluster answers",
	} {
		synctest.Test(t, func(t *testing.T) {
			s, ports := startAtClientPort(t, refusal)
			testenv.Contains(t, s.dir.Status().Trouble, want)
			s.change(func() {
				if s.logins != "" {
					t.Errorf("%s: the password has gone to %s", want, s.logins)
				}
				ports.refusal = referTo("ours", 1, 0)
			})
			time.Sleep(time.Second)
			if st := s.dir.Status(); !st.Ready || st.Trouble != "" {
				t.Errorf("%s, and then mended: %+v", want, st)
			}
		})
	}
}

func TestTLSIsNeverReferredToAPlainPort(t *testing.T) {
	n := Node{addr: "c:6379", dial: clusterclient.Options{Network: newScene(t).fakeCluster, TLS: true}}
	_, err := n.findStandalone(t.Context(), respclient.ReplyError(referTo("ours", 1, 0)))
	testenv.Contains(t, fmt.Sprint(err), "has no tls-standalone-port")
}
