package pitr

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// AskCluster sets the URL to that of a running cluster's archive, and prefers that cluster's history there. A URL has
// no credentials, so the archive is read with those of this process.
func (l *Location) AskCluster(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI) error {
	st, err := a.Status(ctx, a.Addr)
	if err != nil {
		return fmt.Errorf("no archive is named, so the cluster was asked for its own: %w", err)
	}
	if st.Archive == nil {
		return errors.New(`the cluster has no archive-url; save a node's log at once, as docs/operate/RESTORE.md says ` +
			`under "Without an archive"`)
	}
	place, err := objstore.ParseURL(st.Archive.URL)
	if err != nil {
		return fmt.Errorf("the cluster's archive-url: %w", err)
	}
	if place.Dir != "" {
		if _, err := os.ReadDir(place.Dir); err != nil {
			return fmt.Errorf("the cluster's archive is a folder that cannot be read here (%w): run the command on a "+
				"node's machine with sudo and --config, or name the folder as this machine has it", err)
		}
	}
	l.URL, l.askedShard = st.Archive.URL, slots.ShardID(st.ClusterID)
	return terminal.PrintText(ui.Progress.Out, "the cluster's archive is %s\n", l.URL)
}

// isAsked reports whether c is the history of the cluster that AskCluster has asked.
func (l *Location) isAsked(c *archive.Cluster) bool {
	return slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool { return s.ID == l.askedShard })
}
