package socket

import "golang.org/x/sys/unix"

// The events of poll for a peer that sends no more, and for a connection that is closed in both directions.
const (
	pollInputEnded = unix.POLLRDHUP
	pollClosed     = unix.POLLHUP | unix.POLLERR
)
