package proxy

import (
	"net"
	"testing"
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
