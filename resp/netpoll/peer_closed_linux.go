//go:build portable

package netpoll

import "golang.org/x/sys/unix"

// pollPeerClosed is the event for a peer that has closed its side, even if input is still unread.
const pollPeerClosed = unix.POLLRDHUP
