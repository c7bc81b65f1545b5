package lobby

import (
	"net"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/measure/loading"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

func open(t *testing.T) net.Listener {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	return Open(l, func() loading.Progress { return loading.Progress{SnapshotBytes: 200, SnapshotRead: 50} })
}

func dial(t *testing.T, l net.Listener) *respclient.Conn {
	nc, err := net.Dial("tcp", l.Addr().String())
	testenv.Must(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return respclient.NewConn(nc)
}

func TestLobbyAnswersUntilTheServerAccepts(t *testing.T) {
	l := open(t)
	defer l.Close()
	early := dial(t, l)
	for command, want := range map[string]string{
		"SET k v": role.ErrLoading, "AUTH secret": role.ErrLoading, "PING": role.ErrLoading,
		"INFO": "\r\nloading:1\r\n", "info persistence": "\r\nloading_loaded_perc:25.00\r\n",
		"INFO replication": "\r\nmaster_link_status:down\r\n",
		"REDOUBT STATUS":   "LOADING this node is starting, and has loaded 25 % of its snapshot",
	} {
		if v, err := early.Do(strings.Fields(command)...); err != nil || !strings.Contains(v.Str, want) {
			t.Errorf("%s: %q, %v", command, v.Str, err)
		}
	}

	accepted := make(chan error)
	go func() {
		for range 2 {
			nc, err := l.Accept()
			if err == nil {
				err = nc.Close()
			}
			accepted <- err
		}
	}()
	testenv.Eventually(t, "the end of the early connection", func() bool {
		_, err := early.Do("PING")
		return err != nil
	})
	for range 2 {
		dial(t, l)
		testenv.Must(t, <-accepted)
	}
}

func TestCloseEndsTheLobby(t *testing.T) {
	l := open(t)
	c := dial(t, l)
	_, err := c.Do("PING")
	testenv.Must(t, err)
	testenv.Must(t, l.Close())
	if v, err := c.Do("PING"); err == nil {
		t.Errorf("a reply after Close: %q", v.Str)
	}
	if _, err := l.Accept(); err == nil {
		t.Error("a connection after Close")
	}
}
