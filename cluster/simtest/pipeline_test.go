package simtest

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// As replication.Base requires, the sender must not hang after raft has stopped consuming responses.
func TestPipelineWithoutReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newNetwork(1, newChecker(func(string, ...any) {}))
		ends := []*endpoint{w.listenBare(t, "a", testDisk(1), time.Second), w.listenBare(t, "b", testDisk(2), time.Second)}
		go func() {
			for {
				select {
				case rpc := <-ends[1].consumer:
					rpc.Respond(&raft.AppendEntriesResponse{Success: true}, nil)
				case <-ends[1].stopped:
					return
				}
			}
		}()
		p, err := raftTransport{e: ends[0]}.AppendEntriesPipeline("b", "b")
		testenv.Must(t, err)
		for range 1000 {
			if _, err = p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{}); err != nil {
				break
			}
		}
		if !errors.Is(err, raft.ErrPipelineShutdown) {
			t.Error(err)
		}
		_ = p.Close()
		for _, e := range ends {
			e.stop()
		}
		w.close()
	})
}
