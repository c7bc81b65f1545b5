package metrics

import (
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/internal/middle/archive/upload"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func TestArchiveMetricsOnlyWithAnArchive(t *testing.T) {
	from := testSources()
	if strings.Contains(scrape(t, from), "redoubt_archive") {
		t.Error("a node without an archive reports one")
	}
	from.Status = func() cluster.NodeStatus {
		return cluster.NodeStatus{Archive: &cluster.ArchiveStatus{
			Lag: 1500 * time.Millisecond, GapCount: 1, Gaps: []archive.Range{{To: archive.Point{Time: 9000}}},
			Evidence: upload.Evidence{Drill: archive.Drill{At: 7000, Passed: true}, DrillFailed: 8000},
		}}
	}
	testenv.Contains(t, scrape(t, from), "redoubt_archive_lag_seconds 1.5",
		"redoubt_archive_last_gap_timestamp_seconds 9", "redoubt_archive_drill_timestamp_seconds 7",
		"redoubt_archive_drill_failed 1")
}
