package resp_test

import (
	"context"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
	"github.com/redoubtdb/redoubt/resp/resptest"
)

// deposedBackend is a follower that still takes the last leader for the present one.
type deposedBackend struct{ refusingBackend }

func (deposedBackend) Leading() bool { return false }

func (b deposedBackend) Relay(_ context.Context, p *command.Proposal) { b.Propose(p) }

func TestStandalonePortNeverSaysReadOnly(t *testing.T) {
	const noLeader = "CLUSTERDOWN the cluster has no leader at the moment; nothing was done"
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	testenv.Must(t, l.Close())
	_, port, _ := net.SplitHostPort(l.Addr().String())
	s := resptest.StartWith(t, func(o *resp.Options) {
		write := command.NewProposal(command.Discard)
		write.AddCall(0, [][]byte{[]byte("SET"), []byte("k"), []byte("v")})
		o.Backend.Propose(write)
		<-write.Done
		o.Backend = deposedBackend{refusingBackend{o.Backend}}
	}, "standalone-port "+port)
	c, err := respclient.Dial(l.Addr().String())
	testenv.Must(t, err)
	defer c.Close()

	for _, line := range []string{"SET k w", "ACL SETUSER u on", "SCRIPT LOAD return", "SCRIPT FLUSH", "PUBLISH c m"} {
		if v, _ := c.Do(strings.Fields(line)...); v.Str != noLeader {
			t.Errorf("%s: %q", line, v.Str)
		}
	}
	host, targetPort, _ := net.SplitHostPort(resptest.Start(t).Addr)
	v, _ := c.Do("MIGRATE", host, targetPort, "k", "0", "10000")
	testenv.Contains(t, v.Str, "ERR the target has the keys", noLeader)

	v, _ = s.Dial(t).Do("ACL", "SETUSER", "u", "on")
	testenv.Contains(t, v.Str, "READONLY") // The main port is a replica's.
}
