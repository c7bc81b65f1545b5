package resp

import (
	"bytes"
	"testing"
	"time"
)

// steadyLeader answers what every command asks without a lock, as a real backend does.
type steadyLeader struct{ *fakeRoles }

func (steadyLeader) Leading() bool     { return true }
func (steadyLeader) Loading() bool     { return false }
func (steadyLeader) Importing() bool   { return false }
func (steadyLeader) Sharded() bool     { return false }
func (steadyLeader) OutOfMemory() bool { return false }

// BenchmarkProcess measures a command's way from its arguments into a batch, in an event loop and on a goroutine.
func BenchmarkProcess(b *testing.B) {
	const pipeline = 16
	for _, line := range []string{"SET key value", "GET key"} {
		for _, path := range []string{"loop", "goroutine"} {
			b.Run(line[:3]+"/"+path, func(b *testing.B) {
				c, args := unservedConn(b, steadyLeader{fakeLeader()}), bytes.Fields([]byte(line))
				c.srv.now = func() time.Time { return time.Time{} }
				inLoop := path == "loop"
				b.ReportAllocs()
				for i := 1; b.Loop(); i++ {
					if inLoop {
						c.processCommandInLoop(args)
					} else {
						c.processCommand(args)
					}
					if i%pipeline != 0 {
						continue
					}
					if n := len(c.pending) + len(c.reads); n != pipeline {
						b.Fatalf("%d commands were batched", n)
					}
					c.prop.Reset()
					c.pending, c.reads = c.pending[:0], c.reads[:0]
				}
			})
		}
	}
}
