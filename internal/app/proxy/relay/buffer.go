package relay

import "github.com/redoubtdb/redoubt/internal/base/process/bufpool"

// Buffer is a queue of bytes. It holds no memory while it is empty, so that idle connections cost little.
type Buffer = bufpool.Queue
