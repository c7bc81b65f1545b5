package sockio

import (
	"net"
	"time"

	"golang.org/x/sys/unix"
)

// DeliveryOf asks the kernel about the output of a connection.
func DeliveryOf(c net.Conn) (d Delivery) {
	tcp := tcpOf(c)
	if tcp == nil {
		return d
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return d
	}
	_ = raw.Control(func(fd uintptr) { // It fails only for a connection that is closed.
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			d = Delivery{Pending: info.Unacked > 0 || info.Notsent_bytes > 0, Retries: int(max(info.Retransmits, info.Probes))}
			d.InputAge = time.Duration(info.Last_data_recv) * time.Millisecond
		}
	})
	return d
}
