package simtest

import (
	"fmt"
	"io"
	"os"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/replay"
)

// logOutput returns where the nodes log, or nil. A run that can be replayed always logs, because a logger takes locks,
// and so looking at the log would change the run.
func logOutput() io.Writer {
	switch {
	case os.Getenv(LogEnv) != "":
		return os.Stderr
	case replay.Active:
		return io.Discard
	}
	return nil
}

func noteEvent(e event) {
	replay.Notef("%s", e.text)
	if out := logOutput(); out != nil {
		fmt.Fprintln(out, e)
	}
}

func noteCall(from, to *endpoint, method byte, req, resp []byte) {
	if replay.Active {
		replay.Notef("%s>%s call %d %x: %x", from.addr, to.addr, method, replay.Sum(req), replay.Sum(resp))
	}
}

func noteRequest(from, to *endpoint, cmd any) {
	if !replay.Active {
		return
	}
	req, ok := cmd.(*raft.AppendEntriesRequest)
	if !ok {
		replay.Notef("%s>%s %T", from.addr, to.addr, cmd)
		return
	}
	var sum uint64
	for _, e := range req.Entries {
		sum += replay.Sum(e.Data)
	}
	replay.Notef("%s>%s append in term %d after %d: %x", from.addr, to.addr, req.Term, req.PrevLogEntry, sum)
}
