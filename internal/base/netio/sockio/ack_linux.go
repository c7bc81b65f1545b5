package sockio

import "golang.org/x/sys/unix"

// acknowledgeNow makes TCP send an acknowledgement that it has been holding back.
func (s *plainStream) acknowledgeNow() {
	_ = s.raw.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) })
}
