package server

import (
	"log/slog"
	"net"
	"os"
)

// Messages in the format of sd_notify(3).
const (
	notifyReady    = "READY=1\nSTATUS=Serving clients"
	notifyDiskFull = "READY=1\nSTATUS=The disk is full: waiting for free space"
	notifyStopping = "STOPPING=1\nSTATUS=Transferring leadership and finishing requests"
)

// notify sends a state change to the service manager, if it has set NOTIFY_SOCKET.
func notify(state string, log *slog.Logger) {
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
