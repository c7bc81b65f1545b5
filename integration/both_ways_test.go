package integration

import (
	"net"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/bothways"
)

// startEitherWay starts a cluster whose ports have twins with TLS, if the test's clients use it.
func startEitherWay(t *testing.T, o testcluster.Options) *testcluster.Cluster {
	if !bothways.Secure(t) {
		return testcluster.Start(t, o)
	}
	o.Flags = append(o.Flags, "--tls-auth-clients", "no")
	o.Flags = append(o.Flags, bothways.ServerFlags(t, "--tls-cert-file", "--tls-key-file")...)
	o.Prepare = func(n *testcluster.Node) {
		for flag, plain := range map[string]string{"--tls-port": n.RespAddr, "--tls-standalone-port": n.StandaloneAddr} {
			if plain == "" {
				continue
			}
			secure := testcluster.FreeAddr(t)
			bothways.Twin(t, plain, secure)
			_, port, _ := net.SplitHostPort(secure)
			n.Flags = append(n.Flags, flag, port)
		}
	}
	return testcluster.Start(t, o)
}

func dialEitherWay(t *testing.T, addr string) *respclient.Conn {
	if !bothways.Secure(t) {
		return dial(t, addr)
	}
	c := respclient.NewConn(bothways.Dial(t, addr))
	c.Timeout = testcluster.AwaitTimeout
	return c
}
