//go:build !linux

package netpoll

import "golang.org/x/sys/unix"

// pollPeerClosed is the event for a peer that has closed its side. macOS reports it even if input is still unread. On
// other systems only the end of the input may show it.
const pollPeerClosed = unix.POLLHUP
