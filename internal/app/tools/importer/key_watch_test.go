package importer

import (
	"errors"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// watchSource watches a source that sends the result of reply for each command.
func watchSource(t *testing.T, reply func() string) *keyWatch {
	near, far := net.Pipe()
	t.Cleanup(func() { _ = near.Close() })
	go func() {
		for source := respclient.NewConn(far); ; {
			source.Timeout = time.Hour
			if _, err := source.Receive(); err != nil {
				return
			}
			_ = source.SendRaw([]byte(reply()))
		}
	}()
	w := new(keyWatch)
	w.add(respclient.NewConn(near))
	return w
}

func TestSilentNotificationsFailTheImport(t *testing.T) {
	for when, wait := range map[string]func(*keyWatch){
		"while following": func(*keyWatch) { time.Sleep(psync.ReplTimeout + time.Second) },
		"at the end":      (*keyWatch).catchUp,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := watchSource(t, func() string { return "" })
			wait(w)
			if _, err := w.changes.take(nil); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("%s: got %v", when, err)
			}
		})
	}
}

func TestIdleSourceIsFollowedToItsLastNotification(t *testing.T) {
	event := string(respclient.AppendCommand(nil, "pmessage", "*", "__keyspace@0__:late", "set"))
	for _, pong := range []string{string(respclient.AppendCommand(nil, "pong", "")), "-NOPERM no ping\r\n"} {
		synctest.Test(t, func(t *testing.T) {
			var written atomic.Bool
			w := watchSource(t, func() string {
				if !written.Load() {
					return pong
				}
				time.Sleep(psync.ReplTimeout / 2)
				return event + pong
			})
			time.Sleep(5 * psync.ReplTimeout)
			written.Store(true)
			w.catchUp()
			if keys, err := w.changes.take(nil); err != nil || !slices.Equal(keys[0], []string{"late"}) {
				t.Errorf("with %q: got %v, %v", pong, keys, err)
			}
		})
	}
}
