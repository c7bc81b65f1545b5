package transport

import "github.com/redoubtdb/redoubt/internal/base/contract/capability"

var (
	_ capability.Peers[Identity] = (*Transport)(nil)
	_ capability.Transport       = (*RaftTransport)(nil)
	_ capability.Pipeline        = (*appendPipeline)(nil)
)
