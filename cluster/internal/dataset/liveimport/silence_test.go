package liveimport

import (
	"fmt"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster/internal/parttest"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/internal/testkit/netfault"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestLongSaveOfTheSourceIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		redis := netfault.Pipes(func(c net.Conn) {
			go func() { _, _ = io.Copy(io.Discard, c) }()
			fmt.Fprint(c, "+PONG\r\n+OK\r\n+OK\r\n+OK\r\n")
			for range 5 * psync.ReplTimeout / time.Second {
				time.Sleep(time.Second)
				if _, err := fmt.Fprint(c, "\n"); err != nil {
					return
				}
			}
			fmt.Fprint(c, "$100\r\n")
		})
		im := newImporter(host{parttest.New(t, release.LevelGuards)})
		link, err := psync.Dial(t.Context(), psync.Options{Network: redis, Received: &im.received})
		testenv.Must(t, err)
		s := &session{im: im, link: link}
		im.attach(link)
		go s.ackLoop(t.Context())
		payload, _, _, err := link.Payload()
		testenv.Must(t, err)

		testenv.Must(t, link.Conn.SetReadDeadline(time.Now().Add(2*psync.ReplTimeout)))
		if _, err := io.ReadAll(payload); err != io.ErrClosedPipe {
			t.Errorf("the link was not closed when the source fell silent: %v", err)
		}
	})
}
