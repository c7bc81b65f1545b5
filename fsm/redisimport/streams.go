package redisimport

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/rdb"
)

// These are the values of Call.Lacks.
const (
	lacksDerivedIDs = "the stream's IDs from IDMPAUTO, which would recognize no repeated message here"
	lacksProducers  = "the idempotent IDs of a stream that is too large for one command"
)

// hasProducers reports whether a type is that of a stream since Redis 8.6. The reader of a file skips the producers, so
// only the stream's payload shows them.
func hasProducers(t rdb.Type) bool { return t == rdb.StreamProducers || t == rdb.StreamReleased }

// messagesOf returns the idempotent messages that follow the stream in a payload. Any other value has none.
func messagesOf(payload []byte) (all []rdb.Message) {
	var r rdb.Reader
	if len(payload) == 0 || rdb.Type(payload[0]).Kind() != rdb.KindStream || !r.OpenPayloadV17(payload) {
		return nil
	}
	_, _ = r.Value() // An error ends the loops, and RESTORE refuses a damaged payload.
	s := r.Stream()
	for node := range s.Nodes {
		for range node.Entries {
		}
	}
	s.Tail()
	for g := range s.Groups {
		for c := range g.Consumers {
			for range c.Pending {
			}
		}
	}
	if p, ok := rdb.ParseProducers(r.Buffered()); ok {
		for _, one := range p.All {
			all = append(all, one.Messages...)
		}
	}
	return all
}

// isDerived reports whether an idempotent ID may come from IDMPAUTO, for which Redis uses another hash than Redoubt. No
// dump marks such IDs, but 16 random bytes are hardly ever printable.
func isDerived(m rdb.Message) bool {
	return len(m.IID) == 16 && strings.ContainsFunc(m.IID, func(r rune) bool { return r < ' ' || r > '~' })
}

// lossOfProducers describes what the stream in a payload loses of its producers, or returns "".
func lossOfProducers(payload []byte, inParts bool) string {
	switch messages := messagesOf(payload); {
	case inParts && len(messages) > 0:
		return lacksProducers
	case slices.ContainsFunc(messages, isDerived):
		return lacksDerivedIDs
	}
	return ""
}
