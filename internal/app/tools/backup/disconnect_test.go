package backup

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/fsm/rdb"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// formerLeader starts a node that disconnects the first few times that it gets the command cutAt. The node answers
// SYNC and REDOUBT with payload, and then disconnects too. copies counts those answers.
func formerLeader(t *testing.T, cutAt, payload string) (a *clusterclient.Admin, copies *atomic.Int32) {
	const disconnects = 3
	var seen atomic.Int32
	copies = new(atomic.Int32)
	addr := testenv.Serve(t, func(nc net.Conn) {
		for c := respclient.NewConn(nc); ; {
			command, err := c.Receive()
			if err != nil || len(command.Strings()) == 0 {
				return
			}
			switch name := command.Strings()[0]; {
			case name == cutAt && seen.Add(1) <= disconnects:
				return
			case name == "SYNC", name == "REDOUBT":
				copies.Add(1)
				fmt.Fprint(nc, payload)
				return
			}
			fmt.Fprint(nc, "+OK\r\n")
		}
	})
	return &clusterclient.Admin{Addr: addr, Options: clusterclient.Options{Password: "secret"}}, copies
}

func readBackup(t *testing.T, a *clusterclient.Admin) (string, error) {
	s, err := dialStream(t.Context(), a.Addr, a.Options)
	if err != nil {
		return "", err
	}
	read, err := io.ReadAll(s)
	return string(read), err
}

func readExport(t *testing.T, a *clusterclient.Admin) (string, error) {
	var read strings.Builder
	_, _, err := fetchRDB(t.Context(), a, &read, func(*unconfirmed.Position) error { return nil })
	return read.String(), err
}

// A copy that has begun must not be requested again, because its parts would be of two different moments.
func TestCopiesOutlastTheDisconnectsOfAFormerLeader(t *testing.T) {
	var file bytes.Buffer
	w := rdb.NewWriter(&file)
	w.Aux("position", `{"index":7}`)
	_, err := w.Close()
	testenv.Must(t, err)
	mark := strings.Repeat("m", 40)
	for _, tc := range []struct {
		name       string
		read       func(*testing.T, *clusterclient.Admin) (string, error)
		commands   []string
		start, end string // of the node's reply
		want       string
	}{
		{"backup", readBackup, []string{"AUTH", "REDOUBT"}, "$1\r\na\r\n", "$1\r\nb\r\n$0\r\n\r\n", "ab"},
		{"export", readExport, []string{"AUTH", "REPLCONF", "SYNC"}, "$EOF:" + mark + "\r\n" + file.String(), mark, file.String()},
	} {
		for _, cutAt := range tc.commands {
			t.Run(tc.name+"/"+cutAt, func(t *testing.T) {
				a, _ := formerLeader(t, cutAt, tc.start+tc.end)
				if got, err := tc.read(t, a); err != nil || got != tc.want {
					t.Errorf("got %q, %v", got, err)
				}
				a, copies := formerLeader(t, cutAt, tc.start)
				if _, err := tc.read(t, a); err == nil || copies.Load() != 1 {
					t.Errorf("a copy that was cut off was requested %d times, and ended with %v", copies.Load(), err)
				}
			})
		}
	}
}
