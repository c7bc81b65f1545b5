package storage

import (
	"bytes"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Appends that mix small and large entries are read back from recovered, new and sealed segments.
func TestLargeEntriesSurviveRestarts(t *testing.T) {
	o := testOptions(tempDir(t), LogWAL)
	o.SegmentBytes = 3 * largeAppendBytes
	var all []*raft.Log
	for range 3 {
		d := mustOpen(t, o)
		for range 3 {
			from := len(all)
			for _, size := range []int{pooledBytesMin + 1, 10, pooledBytesMin + 2, largeAppendBytes} {
				l := entry(uint64(len(all)+1), 1)
				l.Data = bytes.Repeat([]byte{byte(l.Index)}, size)
				all = append(all, l)
			}
			setTerm(t, d, 1)
			testenv.Must(t, d.Log().StoreLogs(all[from:]))
		}
		for _, want := range all {
			var got raft.Log
			testenv.Must(t, d.Log().GetLog(want.Index, &got))
			testenv.Must(t, diffEntry(&got, want))
		}
		mustClose(t, d)
	}
}
