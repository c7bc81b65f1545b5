package simdisk

import "github.com/redoubtdb/redoubt/internal/base/contract/capability"

// CheckedFiles returns nil, because a Disk has no files that could go bad. Package nodesim runs nodes on real ones.
func (d *Disk) CheckedFiles() capability.Files { return nil }
