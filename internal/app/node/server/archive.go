package server

import (
	"fmt"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore/connect"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
	"github.com/redoubtdb/redoubt/resp/info"
)

// archiveConfig returns nil if no archive is set. It sends no request, so a bucket that is down delays no start.
func archiveConfig(c *config.Config) (*cluster.ArchiveConfig, error) {
	url := c.String("archive-url")
	if url == "" {
		return nil, nil
	}
	to, err := archive.ParseRecipients(c.String("archive-recipient"))
	if err != nil {
		return nil, fmt.Errorf("archive-recipient: %w", err)
	}
	store, err := connect.Open(url)
	if err != nil {
		return nil, fmt.Errorf("archive-url: %w", err)
	}
	return &cluster.ArchiveConfig{
		URL: url, Store: store, To: to,
		Interval: c.Live("archive-interval").Duration, Retention: c.Live("archive-retention").Duration,
	}, nil
}

func infoArchive(s *cluster.ArchiveStatus) *info.Archive {
	if s == nil {
		return nil
	}
	out := &info.Archive{
		URL: s.URL, State: string(s.State), Timeline: s.Timeline, Error: s.Error, Warning: s.Warning,
		FromMillis: s.From.Time, ToMillis: s.To.Time, ToIndex: s.To.Index, Lag: s.Lag, LastWriteAge: s.LastWriteAge,
		ListedMillis: s.Evidence.Listed, BaseIndex: s.Evidence.Base.Index, DrillMillis: s.Evidence.Drill.At,
		Retention: s.Settings.Retention, RetentionOf: s.Settings.RetentionOf,
		Encrypted: len(s.Settings.RecipientsOf) > 0, Notes: s.Notes,
		GapCount: s.GapCount, Bytes: s.Bytes,
		Requests: s.Requests, Failures: s.Failures, UploadedBytes: s.UploadedBytes,
	}
	for _, g := range s.Gaps {
		out.Gaps = append(out.Gaps, [2]int64{g.From.Time, g.To.Time})
	}
	return out
}
