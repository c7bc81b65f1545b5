package resp_test

import (
	"slices"
	"syscall"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
)

func TestClientsGetProbesAndProxiesKeepTheirs(t *testing.T) {
	s, dialStandalone := startStandalone(t, func(b resp.Backend) resp.Backend { return b })
	expect(t, dialStandalone(), "OK", "REDOUBT", "LINK", "CLIENT", "127.0.0.1:4711")
	expect(t, s.Dial(t), "PONG", "PING")
	testenv.Eventually(t, "the proxy is probed after 3 seconds, and the client after 300", func() bool {
		var idle []int
		s.EachSocket(func(fd uintptr) {
			if must(syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)) != 0 {
				idle = append(idle, must(syscall.GetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_KEEPIDLE)))
			}
		})
		slices.Sort(idle)
		return slices.Equal(idle, []int{3, 300})
	})
}
