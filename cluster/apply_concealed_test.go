package cluster_test

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// A node may have stored a proof that no client saw an entry, and its disk may fail before that proof is removed. The
// removal is due at the end of the entry, or in the middle if a subscriber listens.
func TestEntryIsConcealedIfTheDiskFailsInIt(t *testing.T) {
	for name, listensTo := range map[string]command.EventClass{"at the end": 0, "in the middle": command.EventMessage} {
		t.Run(name, func(t *testing.T) {
			runCluster(t, 3, simtest.Options{KeepFailed: true}, func(t testing.TB, s *simtest.Sim) {
				s.MustWrite("SET", "acknowledged", "1")
				<-time.After(5 * time.Second) // The new cluster appends the last entries of its own.
				s.WaitConverged()
				l := s.WaitLeader()
				n := l.Node()
				var heard atomic.Bool
				n.Machine().OnEvents(listensTo, func(uint64, []command.Event) { heard.Store(true) })
				pop := l.ProposeBlocking("BLPOP", "jobs", "0")
				s.WaitFor("the pop to block", time.Second, func() bool { return n.Machine().BlockedCount() == 1 })

				l.Disk().FailInNextEntry()
				write := l.Propose(simtest.Call("RPUSH", "jobs", "j"), simtest.Call("PUBLISH", "c", "m"),
					simtest.Call("SET", "concealed", "1"))
				if w, p := write.Wait(), pop.Wait(); w.Outcome != command.Unknown || p.Outcome != command.Unknown {
					t.Fatalf("a reply shows the entry: %+v, %+v", w, p)
				}
				got, err := l.Read(simtest.Stale, "GET", "concealed")
				if err != nil || !strings.HasPrefix(got[0], "-CLUSTERDOWN") || heard.Load() {
					t.Errorf("a client sees the entry: read %q, %v; heard: %v", got, err, heard.Load())
				}
				wantRefusal(t, n.Failed(), "record which entries are applied")
				var backup bytes.Buffer
				testenv.Must(t, n.WriteBackup(&backup))
				testenv.Contains(t, backup.String(), "acknowledged")
				testenv.Contains(t, backup.String(), "concealed") // The entry has run to its end.

				l.Restart(0)
				s.MustWrite("SET", "after", "1")
				s.WaitConverged()
				if got, err := l.Read(simtest.Stale, "GET", "concealed"); err != nil || got[0] != "$1" {
					t.Errorf("after a restart: %q, %v", got, err)
				}
			})
		})
	}
}
