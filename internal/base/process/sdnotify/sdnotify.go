// Package sdnotify tells systemd the state of this process, as sd_notify(3) does.
package sdnotify

import (
	"log/slog"
	"net"
	"os"
)

// Send sends a state change to the service manager, if it has set NOTIFY_SOCKET.
func Send(state string, log *slog.Logger) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return
	}
	// A leading "@" denotes an abstract socket.
	c, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err == nil {
		_, err = c.Write([]byte(state))
		_ = c.Close() // The datagram has already been sent.
	}
	if err != nil {
		log.Warn("failed to notify the service manager", "state", state, "err", err)
	}
}
