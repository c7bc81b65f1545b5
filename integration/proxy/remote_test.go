package main

import (
	"net"
	"testing"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/app/proxy"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
)

// A proxy beside a node does not make clients from other machines local. The connections are in memory, and only claim
// their addresses.
func TestRemoteClientsStayRemote(t *testing.T) {
	c := startCluster(t, testcluster.Options{Nodes: 1, Flags: []string{"--protected-mode", "yes", "--enable-debug-command", "local"}})
	p, err := proxy.Start(proxy.Config{
		Nodes: []string{c.Nodes[0].StandaloneAddr}, Table: resp.BuildTable(fsm.Commands), Timeout: testcluster.AwaitTimeout,
	})
	testenv.Must(t, err)
	defer p.Close()
	from := func(ip string) client {
		nc, err := p.Connect(&net.TCPAddr{IP: net.ParseIP(ip), Port: 50000})
		return wrap(t, nc, err)
	}

	denied := from("192.0.2.1")
	denied.next("DENIED...")
	denied.expectClosed()
	local := from("127.0.0.1")
	local.expect("INCR n; DEBUG SLEEP 0; CONFIG SET protected-mode no", "1; OK; OK")
	from("192.0.2.1").expect("INCR n; DEBUG SLEEP 0; RESET; DEBUG SLEEP 0", "2; ERR DEBUG command not allowed...; RESET; ERR DEBUG...")

	p.Shutdown(t.Context())
	local.expectClosed()
	if _, err := p.Connect(nil); err != proxy.ErrClosed {
		t.Errorf("after the shutdown: %v", err)
	}
}
