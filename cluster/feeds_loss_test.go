package cluster_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster/simtest"
)

// A consumer may have read records that only an intact majority is sure to have.
func TestOldCopiesBreakFeeds(t *testing.T) {
	for copies := 1; copies <= 3; copies++ {
		t.Run(fmt.Sprint(copies), func(t *testing.T) {
			runCluster(t, 3, simtest.Options{Expected: twoHistories}, func(t testing.TB, s *simtest.Sim) {
				s.MustWrite("FEED", "CREATE", "f", "MAXBYTES", "64kb")
				s.MustWrite("SET", "before", "v")
				time.Sleep(settle)
				var disks []simtest.Copy
				for _, m := range s.Members()[:copies] {
					disks = append(disks, m.CopyDisk())
				}
				s.MustWrite("SET", "late", "v")
				time.Sleep(settle)
				s.CrashAll()
				for i, m := range s.Members()[:copies] {
					m.PutBack(disks[i])
					m.OldCopy = true
				}
				for _, m := range s.Members() {
					m.Start()
				}
				s.MustWrite("SET", "after", "v")
				words, err := s.WaitLeader().Read(simtest.Strong, "XRANGE", "__feed__:f", "-", "+")
				earlier, _, _ := strings.Cut(strings.Join(words, " "), "after")
				if broken := strings.Contains(earlier, "recovery"); err != nil || broken != (copies > 1) {
					t.Errorf("before the first new write the feed has %.2000s (%v)", earlier, err)
				}
			})
		})
	}
}
