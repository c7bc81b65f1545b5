package clusterclient

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// formerLeader returns a node that disconnects at its first commands, and replies to the later ones.
func formerLeader(t *testing.T, disconnects int32, reset bool) (addr string, commands *atomic.Int32) {
	commands = new(atomic.Int32)
	return testenv.Serve(t, func(nc net.Conn) {
		args, err := wire.NewReader(nc, nil).Next()
		if err != nil {
			return
		}
		switch name := string(args[0]); {
		case name != "REDOUBT" && name != "INFO": // This is the probe of the port that follows a lost reply.
			_, _ = io.WriteString(nc, "-ERR unknown command\r\n")
		case commands.Add(1) > disconnects:
			_, _ = io.WriteString(nc, "+{}\r\n")
		case reset:
			_ = nc.(*net.TCPConn).SetLinger(0)
		}
	}), commands
}

func TestInspectionOutlastsTheDisconnectsOfAFormerLeader(t *testing.T) {
	var a Admin
	for _, reset := range []bool{false, true} {
		addr, _ := formerLeader(t, 5, reset)
		if _, err := a.Status(t.Context(), addr); err != nil {
			t.Errorf("the status, with reset %t: %v", reset, err)
		}
		addr, _ = formerLeader(t, 5, reset)
		if _, err := a.Info(t.Context(), addr, "server"); err != nil {
			t.Errorf("INFO, with reset %t: %v", reset, err)
		}
	}
}

func TestInspectionGivesUp(t *testing.T) {
	addr, commands := formerLeader(t, inspectTries+1, false)
	if _, err := new(Admin).Status(t.Context(), addr); !errors.Is(err, io.EOF) || commands.Load() != inspectTries {
		t.Errorf("after %d commands: %v", commands.Load(), err)
	}
}

func TestChangeIsNotSentAgain(t *testing.T) {
	addr, commands := formerLeader(t, 1, false)
	_, err := new(Admin).Do(t.Context(), addr, "REDOUBT", "ADMIN", OpArchiveBase)
	if !errors.Is(err, io.EOF) || commands.Load() != 1 {
		t.Errorf("after %d commands: %v", commands.Load(), err)
	}
}
