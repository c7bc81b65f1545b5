package pitr

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore/connect"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/middle/archive"
)

// Location says where the history is.
type Location struct {
	// URL is an archive's URL or folder, or the data directories of one node of each shard, separated by commas.
	URL        string
	Identities []string // files with private keys
	// Cluster, Shard and Timelines are the beginnings of ids. They are needed only where there is a choice.
	Cluster, Shard string
	Timelines      []string
	// Versions reads what a bucket with versioning has kept of deleted and overwritten objects.
	Versions bool

	askedShard string // set by AskCluster
}

// Source is the history of one cluster.
type Source struct {
	// MarksDoubt has an extract say so if it is of the source's end, which nobody has confirmed to be the present.
	MarksDoubt bool
	Location
	ui      *terminal.UI
	reader  archive.Reader
	catalog *archive.Catalog
	temp    string // the folder that data directories were copied to, or ""
	into    live
	// interactive is set if somebody can choose a history.
	interactive bool
}

// With opens a location for the time of a call. Ctrl-C ends the context, so that temporary files are removed.
func With(ctx context.Context, ui *terminal.UI, l Location, use func(context.Context, *Source) error) error {
	ctx, stop := terminal.Interruptible(ctx)
	defer stop()
	s := &Source{Location: l, ui: ui, interactive: ui.Interactive()}
	defer s.close()
	err := s.open(ctx)
	if err == nil {
		err = use(ctx, s)
	}
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, archive.ErrKey):
		return fmt.Errorf("%w; name the file of the private key with --identity", err)
	case errors.Is(err, archive.ErrRivals) && !errors.As(err, new(*unchosenError)):
		return fmt.Errorf("%w; choose one with --timeline", err)
	}
	return err
}

func (s *Source) open(ctx context.Context) (err error) {
	if s.reader.Keys, err = archive.ReadIdentities(s.Identities...); err != nil {
		return err
	}
	if s.reader.Store, err = s.openStore(ctx); err != nil {
		return err
	}
	if s.catalog, err = archive.Load(ctx, s.reader.Store); err == nil && len(s.catalog.Clusters) == 0 {
		err = fmt.Errorf("%s: %w", s.URL, archive.ErrEmpty)
		if strings.HasPrefix(s.URL, "s3://") && !s.Versions {
			err = fmt.Errorf("%w; if it was deleted from a bucket with versioning, --versions reads it", err)
		}
	}
	return err
}

func (s *Source) openStore(ctx context.Context) (objstore.Store, error) {
	if s.Versions {
		if !strings.HasPrefix(s.URL, "s3://") {
			return nil, errors.New("--versions needs a bucket, since a folder keeps none")
		}
		return connect.OpenVersions(s.URL)
	}
	path := s.URL
	if strings.Contains(s.URL, "://") {
		l, err := objstore.ParseURL(s.URL)
		path = l.Dir
		if err != nil || path == "" {
			return connect.Open(s.URL)
		}
	}
	dirs := []string{path}
	if _, err := os.Stat(path); err != nil {
		dirs = strings.Split(path, ",")
	} else if !isDataDir(path) {
		path, err = dirfd.Abs(path)
		folder := objstore.NewFolder(path)
		folder.KeepOwner = true // A drill leaves a note.
		return folder, err
	}
	var err error
	if s.temp, err = os.MkdirTemp("", "redoubt-history-"); err != nil {
		return nil, err
	}
	for _, dir := range dirs {
		if err := copyDataDir(ctx, s.ui, dir, s.temp); err != nil {
			return nil, err
		}
	}
	return objstore.NewFolder(s.temp), nil
}

func (s *Source) close() {
	s.ui.Progress.End()
	if c, ok := s.reader.Store.(io.Closer); ok {
		_ = c.Close() // Nothing was written.
	}
	if s.temp != "" {
		_ = os.RemoveAll(s.temp)
	}
}

// clusters returns the clusters that the location allows. The catalog lists a shard that has become a plain cluster
// again by itself, but its past belongs to the shards that it had.
func (s *Source) clusters() ([]*archive.Cluster, error) {
	var all []*archive.Cluster
	for _, c := range s.catalog.Clusters {
		c = &archive.Cluster{ID: c.ID, Shards: slices.Clone(c.Shards)}
		all = append(slices.DeleteFunc(all, func(o *archive.Cluster) bool {
			if wasPartOf(o, c) {
				c.ID = o.ID
			} else if !wasPartOf(c, o) {
				return false
			}
			c.Shards = append(c.Shards, o.Shards...)
			return true
		}), c)
	}
	if s.Cluster != "" {
		c, err := (&archive.Catalog{Clusters: all}).Cluster(s.Cluster)
		if err != nil {
			return nil, err
		}
		all = []*archive.Cluster{c}
	}
	if s.Shard == "" {
		return all, nil
	}
	for _, c := range all {
		if shard, err := findShard(c.Shards, s.Shard); err == nil {
			return []*archive.Cluster{{ID: c.ID, Shards: []*archive.Shard{shard}}}, nil
		}
	}
	return nil, fmt.Errorf(`%q does not name one shard of the archive; "redoubt archive status" lists them`, s.Shard)
}

func wasPartOf(c, other *archive.Cluster) bool {
	return slices.ContainsFunc(c.Shards, func(s *archive.Shard) bool {
		return slices.ContainsFunc(s.Runs, func(r *archive.Run) bool { return r.Cluster == other.ID })
	})
}

func findShard(shards []*archive.Shard, prefix string) (*archive.Shard, error) {
	found := slices.DeleteFunc(slices.Clone(shards), func(s *archive.Shard) bool {
		return !strings.HasPrefix(s.ID, prefix)
	})
	if len(found) != 1 {
		return nil, fmt.Errorf(`with %s, a position begins with the id of one, as "redoubt archive search" prints it`,
			terminal.Count(len(shards), "shard"))
	}
	return found[0], nil
}

// inShard names the shard in an error, if there are several.
func inShard(c *archive.Cluster, id string, err error) error {
	if err == nil || len(c.Shards) == 1 {
		return err
	}
	return fmt.Errorf("shard %s: %w", id, err)
}
