package simdisk

import "github.com/redoubtdb/redoubt/internal/base/contract/datafiles"

// CheckedFiles returns nil, because a Disk has no files that could go bad. Package nodesim runs nodes on real ones.
func (d *Disk) CheckedFiles() datafiles.Files { return nil }
