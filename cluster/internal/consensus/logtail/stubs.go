package logtail

import (
	"errors"
	"fmt"
	"runtime"

	"github.com/hashicorp/raft"
)

// hashicorp/raft limits its queues by the number of entries. It reads up to 4,096 committed entries ahead of the state
// machine, and 32 for each message. After a restart, or while applying pauses, that is the whole log in memory. So Raft
// gets large commands as stubs without their data, and those who need the data fill them in a few at a time.

// stubBytesMin is the size from which an entry becomes a stub. It bounds Raft's queue at 32 MiB.
const stubBytesMin = 8 << 10

// Stubs returns the log as Raft should see it. Every entry that Raft passes on must go through Fill.
func (l *Log) Stubs() raft.LogStore { return stubLog{l} }

type stubLog struct{ *Log }

// GetLog implements raft.LogStore. If Raft cannot read an entry that it must apply, it panics before the node has
// answered its clients. So GetLog fails the node instead, and ends Raft's main goroutine.
func (l stubLog) GetLog(index uint64, out *raft.Log) error {
	err := l.Log.GetLog(index, out)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) && raftWouldPanic() {
		l.hooks.OnAsyncError(err)
		runtime.Goexit()
	}
	if err == nil && out.Type == raft.LogCommand && len(out.Data) >= stubBytesMin {
		out.Data, out.Extensions = nil, nil // They may share a buffer.
	}
	return err
}

// raftWouldPanic reports whether the caller of GetLog is the one that panics (v1.7.3). The others must get the error,
// because Raft's shutdown would wait forever for a pipeline whose sender has ended abruptly.
func raftWouldPanic() bool {
	caller, _, _, _ := runtime.Caller(2)
	return runtime.FuncForPC(caller).Name() == "github.com/hashicorp/raft.(*Raft).processLogs"
}

// isStub relies on commands never being empty. An empty one would merely be read twice.
func isStub(e *raft.Log) bool { return e.Type == raft.LogCommand && len(e.Data) == 0 }

// Fill returns the first entries with their data, as many as fit into bytesMax but at least one. It does not modify its
// argument. It fails if an entry has been compacted or replaced since Raft read it.
func (l *Log) Fill(entries []*raft.Log, bytesMax int) ([]*raft.Log, error) {
	filled, shared, bytes := entries, true, 0
	for i, e := range entries {
		if isStub(e) {
			full := new(raft.Log)
			if err := l.GetLog(e.Index, full); err != nil {
				return nil, fmt.Errorf("read entry %d: %w", e.Index, err)
			}
			if full.Term != e.Term {
				return nil, fmt.Errorf("entry %d of term %d has been replaced: %w", e.Index, e.Term, raft.ErrLogNotFound)
			}
			e = full
			if shared {
				filled, shared = append([]*raft.Log(nil), entries...), false
			}
		}
		if bytes += len(e.Data); bytes > bytesMax && i > 0 {
			return filled[:i], nil
		}
		if !shared {
			filled[i] = e
		}
	}
	return filled, nil
}
