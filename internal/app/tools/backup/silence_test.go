package backup

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/netfault"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp"
)

const (
	slowLeaderAddr = "127.0.0.1:1"
	slowParts      = 10
)

// slowLeader takes ten seconds for each part of a restore. One connection falls silent after its part has arrived.
type slowLeader struct {
	id       uint64
	silentAt int64
	parts    atomic.Int64
}

func (l *slowLeader) serve(nc net.Conn) {
	for c := respclient.NewConn(nc); ; {
		command, err := c.Receive()
		if err != nil {
			return
		}
		var reply any
		switch words := command.Strings(); {
		case words[1] == "STATUS":
			m := cluster.MemberStatus{ID: "n", State: "leader", RespAddr: slowLeaderAddr}
			reply = cluster.ClusterStatus{LeaderID: m.ID, Members: []cluster.MemberStatus{m}}
		case words[2] == "STATUS":
			const size = cluster.RestorePartBytesMax
			parts := l.parts.Load()
			reply = resp.RestoreInfo{ID: l.id, Bytes: slowParts * size, Received: parts * size, Loaded: parts == slowParts}
		case words[2] == "PART":
			time.Sleep(10 * time.Second)
			if l.parts.Add(1) == l.silentAt {
				return
			}
		}
		text, _ := json.Marshal(reply)
		fmt.Fprintf(nc, "+%s\r\n", text)
	}
}

func TestRestoreResumesAfterSilence(t *testing.T) {
	file := make([]byte, slowParts*cluster.RestorePartBytesMax)
	for _, silentAt := range []int64{1, slowParts - 1} {
		synctest.Test(t, func(t *testing.T) {
			leader := &slowLeader{silentAt: silentAt}
			admin := &clusterclient.Admin{Addr: slowLeaderAddr, Options: clusterclient.Options{Network: netfault.Pipes(leader.serve)}}
			s := newRestoreSender(admin, io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))))
			defer s.leader.Close()
			s.onSent = func(int64) {}
			leader.id = s.id
			testenv.Must(t, s.stage(t.Context()))
		})
	}
}

func TestBackupWaitsLongerForItsFirstChunk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 30 * time.Second
		node := netfault.Pipes(func(c net.Conn) {
			_, _ = respclient.NewConn(c).Receive()
			for _, chunk := range []string{"$5\r\nfirst\r\n", "$0\r\n\r\n"} {
				time.Sleep(pause)
				fmt.Fprint(c, chunk)
			}
		})
		s, err := dialStream(t.Context(), slowLeaderAddr, clusterclient.Options{Network: node})
		testenv.Must(t, err)
		_, err = io.ReadAll(s)
		testenv.Contains(t, fmt.Sprint(err), "cut off after 5 bytes")
		time.Sleep(pause) // The node wakes up, and ends with the connection.
	})
}
