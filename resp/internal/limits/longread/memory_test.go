package longread

import (
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/process/heaproom"
)

func TestReadIsGivenUpWhenMemoryIsScarce(t *testing.T) { synctest.Test(t, testReadIsGivenUp) }

func testReadIsGivenUp(t *testing.T) {
	defer heaproom.Watch(1000, func() int64 { return 0 })() // Any heap exceeds this limit.
	read, p := command.LongRead{Large: true, Bytes: 1}, NewLimiter(2, 800).NewPass(new(client))
	for range 2 { // The connection's next read starts afresh.
		if !p.Begin(read, 1) || !p.Pace(read, 2) || p.GivenUp() {
			t.Fatal("the read may not run")
		}
		runtime.GC()
		heaproom.Relieve(1<<20, 0)
		if p.Pace(read, 3) || !p.GivenUp() {
			t.Error("the read goes on")
		}
		p.Leave()
	}
}
