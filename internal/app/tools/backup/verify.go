package backup

import (
	"bufio"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/backup"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Verify checks a backup without a cluster, and describes it.
func Verify(ui *terminal.UI, path string) error {
	f, size, err := openBackup(path, ui.In)
	if err != nil {
		return err
	}
	defer f.Close()
	meta, err := check(f, size, ui.Progress)
	if err != nil {
		return err
	}
	fmt.Fprintf(ui.Out, "%s: whole, %s\n%s", path, terminal.FormatBytes(size), metaText(&meta))
	warnIfUnconfirmed(ui, &meta)
	return nil
}

const gzipMagic = "\x1f\x8b"

// openBackup returns a backup as a file that can be read at any offset, and its size.
func openBackup(path string, stdin io.Reader) (*os.File, int64, error) {
	if path == "-" {
		return spool(stdin)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	var head [len(gzipMagic)]byte
	if _, err := f.ReadAt(head[:], 0); err != nil || string(head[:]) == gzipMagic { // ReadAt fails on a pipe
		defer f.Close()
		return spool(f)
	}
	st, err := f.Stat()
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, st.Size(), nil
}

// spool copies a stream into an unlinked temporary file, decompressing it if it is gzipped.
func spool(r io.Reader) (*os.File, int64, error) {
	buffered := bufio.NewReader(r)
	r = buffered
	if head, _ := buffered.Peek(len(gzipMagic)); string(head) == gzipMagic {
		var err error
		if r, err = gzip.NewReader(buffered); err != nil {
			return nil, 0, err
		}
	}
	f, err := TempFile()
	if err != nil {
		return nil, 0, err
	}
	size, err := io.Copy(f, r)
	if err != nil {
		return nil, 0, errors.Join(err, f.Close())
	}
	return f, size, nil
}

// TempFile returns a file that disappears when it is closed.
func TempFile() (*os.File, error) {
	f, err := os.CreateTemp("", "redoubt-backup-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// check verifies a backup's checksums and returns its metadata.
func check(f *os.File, size int64, progress *terminal.Progress) (backup.Meta, error) {
	progress.Begin("checked", size)
	defer progress.End()
	if err := backup.Check(f, size, func(at int64) { progress.Update(at, 0) }); err != nil {
		if errors.Is(err, backup.ErrNoBackup) {
			err = fmt.Errorf(`%w (a dump.rdb or an append-only file of Redis is loaded with "redoubt import")`, err)
		}
		return backup.Meta{}, err
	}
	return backup.ReadMeta(io.NewSectionReader(f, 0, size))
}

func configurationText(m *backup.Meta) string {
	if m.Configuration == nil {
		return "without users and settings"
	}
	return "with the users, the password and the settings, as far as the cluster's log has them"
}

// metaText describes a backup in indented lines.
func metaText(m *backup.Meta) string {
	var b strings.Builder
	line := func(format string, args ...any) { _ = terminal.PrintText(&b, "  "+format+"\n", args...) }
	made, current := "made "+unconfirmed.FormatTime(m.TimeMilli), len(unconfirmed.Warnings(m)) == 0
	if !current {
		made = "NOT CONFIRMED as current: data of " + unconfirmed.FormatTime(m.TimeMilli) + ", copied"
	}
	if len(m.Shards) == 0 {
		line("%d keys of cluster %s at log index %d of term %d", m.Keys, m.ClusterID, m.Index, m.Term)
		line("%s by node %s, redoubt %s", made, m.NodeID, m.Version)
		line("%s", configurationText(m))
		if m.Covered() != slots.All() {
			line("only one shard of cluster %s, with slots %s", m.Cluster, m.Slots)
		}
		return b.String()
	}
	line("%d keys of cluster %s in %d shards, which cover each slot exactly once", m.Keys, m.Cluster, len(m.Shards))
	if current {
		line("%s, redoubt %s", made, m.Version)
	} else {
		line("%s by redoubt %s", made, m.Version)
	}
	line("%s", configurationText(m))
	last := m.TimeMilli
	for _, s := range m.Shards {
		last = max(last, s.TimeMilli)
		line("shard %s: %d keys in %d slots at log index %d, by node %s", slots.ShardID(s.ClusterID), s.Keys, s.Covered().Len(), s.Index, s.NodeID)
	}
	if current {
		line("each shard is consistent in itself; they were taken within %d ms by their clocks", last-m.TimeMilli)
	}
	for _, source := range m.Conflicts {
		name, _, _ := strings.Cut(source, "\n")
		line("warning: the shards had conflicting function libraries (%.100s); a restore loads only the first", name)
	}
	return b.String()
}
