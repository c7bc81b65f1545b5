package storage

import (
	"bytes"
	"cmp"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
)

// A copy over the files of an open directory keeps their inodes, so only their contents show it. Another node's files
// have another instance, and an earlier copy of this node's files has another committed index (docs/adr/0060).
//
// Only a file with a matching checksum is evidence. One that is unreadable or damaged is left to the search for damage,
// so these checks do not wait for a free descriptor either.

// anchorContents makes all later changes by name fail once the files were overwritten. The identity must be loaded.
func (d *Dir) anchorContents() {
	d.instance = d.id.Instance
	if index := d.Committed(); index > 0 {
		d.committed.Store(&index)
	}
	d.root.AnchorBy(d.checkContents)
}

func (d *Dir) checkContents() error { return cmp.Or(d.checkInstance(), d.checkCommitted()) }

func (d *Dir) checkInstance() error {
	path := d.File(identityName)
	data, _ := path.ReadHead(checksummedBytesMax)
	var found Identity
	if bytes.Contains(data, []byte(d.instance)) || decodeChecksummed(data, identityKind, identityVersion, &found) != nil {
		return nil
	}
	return fmt.Errorf("%s %w: it is now that of another directory, of node %q", path, dirfd.ErrLost, found.NodeID)
}

func (d *Dir) checkCommitted() error {
	saved := d.committed.Load()
	if saved == nil {
		return nil
	}
	path := d.File(committedName)
	data, _ := path.ReadHead(committedBytes)
	found := decodeCommitted(data)
	savedMeanwhile := d.committed.Load() != saved
	if found == 0 || found == *saved || savedMeanwhile {
		return nil
	}
	return fmt.Errorf("%s %w: it has index %d, but this node has written %d", path, dirfd.ErrLost, found, *saved)
}
