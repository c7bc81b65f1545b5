package clusterclient

import (
	"context"
	"errors"
	"io"
	"syscall"

	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// inspectTries outlasts a node that has transferred leadership. It disconnects its clients five times a second while it
// forwards their writes, and on a slow machine or link each of those times can hit a new connection.
const inspectTries = 10

// Inspect is Do for a command that changes nothing. It sends the command again if the node disconnects without a reply,
// as nodes do when their role changes.
func (a *Admin) Inspect(ctx context.Context, addr string, words ...string) (respclient.Value, error) {
	var v respclient.Value
	err := OutlastDisconnects(func() (err error) {
		v, err = a.Do(ctx, addr, words...)
		return err
	})
	return v, err
}

// OutlastDisconnects calls ask again as Inspect would. What ask sends must be safe to repeat.
func OutlastDisconnects(ask func() error) error {
	for try := 1; ; try++ {
		if err := ask(); !disconnected(err) || try == inspectTries {
			return err
		}
	}
}

// disconnected reports whether the other side has closed the connection. Its kernel sends a reset if a command was
// still unread.
func disconnected(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
}
