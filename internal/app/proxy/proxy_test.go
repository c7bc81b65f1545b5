package proxy

import (
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/testkit/netfault"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestOnlyThisMachineIsLocal(t *testing.T) {
	pipe, _ := net.Pipe()
	for addr, want := range map[net.Addr]string{
		&net.UnixAddr{Name: "@"}:                                       "",
		&net.TCPAddr{IP: net.ParseIP("127.0.0.1"), Port: 5}:            "",
		&net.TCPAddr{IP: net.IPv6loopback, Port: 5}:                    "",
		&net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 5}:            "192.0.2.1:5",
		&net.TCPAddr{IP: net.ParseIP("fe80::1"), Port: 5, Zone: "eth"}: "[fe80::1]:5",
		pipe.RemoteAddr(): "0.0.0.0:0",
		nil:               "0.0.0.0:0",
	} {
		if got := remoteAddr(addr); got != want {
			t.Errorf("%v: got %q, want %q", addr, got, want)
		}
	}
}

func TestDedicatedConnectionsComeWithAWarning(t *testing.T) {
	for _, dedicated := range []bool{false, true} {
		var log strings.Builder
		p, err := Start(Config{
			Table: new(command.Table), Nodes: []string{"127.0.0.1:1"}, Dedicated: dedicated,
			Dial: clusterclient.Options{Network: netfault.Pipes(func(c net.Conn) { _ = c.Close() })},
			Log:  slog.New(slog.NewTextHandler(&log, nil)),
		})
		testenv.Must(t, err)
		p.Close()
		if strings.Contains(log.String(), "a library may time out first") != dedicated {
			t.Errorf("with Dedicated %v the log is:\n%s", dedicated, &log)
		}
	}
}
