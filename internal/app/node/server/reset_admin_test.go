package server

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/bubble"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestAwaitAdminGivesTheReason(t *testing.T) {
	bubble.Run(t, false, func(t *testing.T) {
		dir := t.TempDir()
		s, err := startAlone(t, dir)
		testenv.Must(t, err)
		testenv.WriteFile(t, filepath.Join(dir, adminFileName), strings.Repeat("x", adminFileBytesMax+1))
		time.Sleep(adminFilePeriod / 2) // The wait must not end at the instant of an attempt.
		whileRunning := AwaitAdmin(t.Context(), dir)
		s.resp.Close(0)
		testenv.Must(t, s.closeAll())
		time.Sleep(time.Minute) // Some goroutines end at their next timer.
		testenv.Contains(t, fmt.Sprint(whileRunning), "was not written by")
		testenv.Contains(t, fmt.Sprint(AwaitAdmin(t.Context(), dir)), "no node runs")
	})
}
