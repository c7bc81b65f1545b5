package metrics

import "github.com/redoubtdb/redoubt/cluster"

// archived defines a metric that only a node with an archive has.
func archived(name string, t Type, help string, value func(*cluster.ArchiveStatus) float64) family {
	return family{Name: name, Type: t, Help: help, write: func(p *snapshot, put func(float64, ...string)) {
		if p.status.Archive != nil {
			put(value(p.status.Archive))
		}
	}}
}

var archiveFamilies = []family{
	archived("redoubt_archive_lag_seconds", Gauge, "age of the oldest write that the archive lacks; 0 if it has all",
		func(s *cluster.ArchiveStatus) float64 { return s.Lag.Seconds() }),
	archived("redoubt_archive_late", Gauge, "1 while that lag is far above archive-interval",
		func(s *cluster.ArchiveStatus) float64 { return boolValue(s.Late) }),
	archived("redoubt_archive_last_write_age_seconds", Gauge,
		"time since the newest archived write; it also grows while nothing is written",
		func(s *cluster.ArchiveStatus) float64 { return s.LastWriteAge.Seconds() }),
	archived("redoubt_archive_oldest_timestamp_seconds", Gauge, "the oldest moment that can be restored; 0 if none",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.From.Time) / 1000 }),
	archived("redoubt_archive_gaps", Gauge, "stretches since that moment that cannot be restored",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.GapCount) }),
	archived("redoubt_archive_last_gap_timestamp_seconds", Gauge, "the end of the newest of them; 0 if none",
		func(s *cluster.ArchiveStatus) float64 {
			if len(s.Gaps) == 0 {
				return 0
			}
			return float64(s.Gaps[len(s.Gaps)-1].To.Time) / 1000
		}),
	archived("redoubt_archive_warning", Gauge,
		"1 if the archive is damaged, cannot be listed or tidied, has a second writer, or is not the one that this node sees",
		func(s *cluster.ArchiveStatus) float64 { return boolValue(s.Warning != "") }),
	archived("redoubt_archive_drill_timestamp_seconds", Gauge, "when a drill of a restore last passed; 0 if none has",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.Evidence.Drill.At) / 1000 }),
	archived("redoubt_archive_drill_duration_seconds", Gauge, "how long that drill took",
		func(s *cluster.ArchiveStatus) float64 { return s.Evidence.Drill.Took.Seconds() }),
	archived("redoubt_archive_drill_memory_bytes", Gauge, "how much memory it used",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.Evidence.Drill.MemoryBytes) }),
	archived("redoubt_archive_drill_failed", Gauge, "1 if the last drill has failed",
		func(s *cluster.ArchiveStatus) float64 { return boolValue(s.Evidence.DrillFailed != 0) }),
	archived("redoubt_archive_bytes", Gauge, "size of the archive",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.Bytes) }),
	archived("redoubt_archive_requests_total", Counter, "requests that this node has sent to the archive",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.Requests) }),
	archived("redoubt_archive_failed_requests_total", Counter, "those of them that have failed",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.Failures) }),
	archived("redoubt_archive_uploaded_bytes_total", Counter, "bytes that this node has uploaded",
		func(s *cluster.ArchiveStatus) float64 { return float64(s.UploadedBytes) }),
}
