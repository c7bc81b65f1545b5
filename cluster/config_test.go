package cluster

import (
	"testing"

	"github.com/redoubtdb/redoubt/transport"
)

// The transport must accept MaxAppendEntries entries of the maximum size.
func TestLargestMessageFits(t *testing.T) {
	const around = 1 << 10 // an entry's header and checksum; an id and two addresses
	c := Config{Profile: ProfileLAN}
	if most := c.raftConfig().MaxAppendEntries*(entryBytesLimit+around) + around; most > transport.AppendBytesMax {
		t.Errorf("a message may have %d bytes, the transport takes %d", most, transport.AppendBytesMax)
	}
}
