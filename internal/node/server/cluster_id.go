package server

import "github.com/redoubtdb/redoubt/internal/base/link"

var _ link.ClusterNamer = (*backend)(nil)

// ClusterID returns the id in the data directory. The applied state has an earlier one while it replays a recovery.
func (b *backend) ClusterID() string { return b.s.dir.Identity().ClusterID }
