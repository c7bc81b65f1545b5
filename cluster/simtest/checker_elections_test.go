package simtest

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestReportTellsACloneFromTheOriginal(t *testing.T) {
	Run(t, Options{Expected: []string{"the clone of"}}, func(s *Sim) {
		s.Start(1)
		m := s.WaitLeader()
		m.Crash()
		clone := m.clone()
		defer clone.Crash()
		testenv.Must(s.T, clone.TryStart())
		testenv.Must(s.T, m.TryStart())
		time.Sleep(3 * time.Second)
		for _, want := range []string{"two entries", "the clone of " + m.ID, "nobody has sent a vote", "logged the voters"} {
			testenv.Contains(s.T, strings.Join(s.Violations(), "\n"), want)
		}
	})
}
