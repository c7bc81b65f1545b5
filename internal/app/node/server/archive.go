package server

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore/connect"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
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
		URL: url, Store: store, To: to, OnMachine: onMachine(c),
		Interval: c.Live("archive-interval").Duration, Retention: c.Live("archive-retention").Duration,
	}, nil
}

// onMachine returns nil unless the archive is a folder, and the node has a file from which a command can take its
// login. Root would not do in place of the node's user, because a server of NFS usually gives root no rights. The
// address is named too, because flags may have overridden the node's file, and the command must reach no other cluster.
func onMachine(c *config.Config) *cluster.ArchiveOnMachine {
	place, _ := objstore.ParseURL(c.String("archive-url")) // The setting was checked.
	file, err := filepath.Abs(c.File())
	if place.Dir == "" || c.File() == "" || err != nil {
		return nil
	}
	name := fmt.Sprint("#", os.Getuid())
	if own, err := user.Current(); err == nil {
		name = own.Username
	}
	return &cluster.ArchiveOnMachine{
		Sudo:       "sudo -u " + terminal.ShellQuote(name),
		Connection: "--config " + terminal.ShellQuote(file) + " --addr " + terminal.ShellQuote(clusterclient.NodeEndpoint(c).Addr),
	}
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
