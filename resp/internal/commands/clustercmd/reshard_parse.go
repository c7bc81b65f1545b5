package clustercmd

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/replication/topology"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// This file translates between slot migrations and the commands by which Valkey 9 (CLUSTER MIGRATESLOTS) and
// Redis 8.4 (CLUSTER MIGRATION) know them. The error texts are those of the two servers. It is pure, so any goroutine
// may call it.

// errUnknownArgument is Redis's error for an unknown word in CLUSTER MIGRATION.
const errUnknownArgument = "ERR unknown argument"

const errArity = "ERR wrong number of arguments for 'cluster|migration' command"

const nodeIDBytes = 40

// parseExports parses the arguments of CLUSTER MIGRATESLOTS. The requests have no ids yet.
func parseExports(args [][]byte, c topology.Cluster) (requests []slots.Request, errText string) {
	var all slots.Set
	for len(args) > 0 {
		// valkey-cli 9.1 sends the word with its terminating NUL.
		if !command.IsWord(bytes.TrimSuffix(args[0], []byte{0}), "slotsrange") {
			return nil, command.ErrSyntax
		}
		req := slots.Request{Action: slots.ActionMigrate, Source: c[0].ID}
		if req.Slots, args, errText = cutRanges(args[1:]); errText != "" {
			return nil, errText
		}
		switch owner := c.Owner(req.Slots); {
		case owner == nil:
			return nil, "ERR Requested slots span multiple shards"
		case owner != c[0]:
			return nil, "ERR Slots are not served by this node."
		case all.Overlaps(req.Slots):
			return nil, "ERR Slot ranges in migrations overlap"
		case len(args) < 2 || !command.IsWord(args[0], "node"):
			return nil, command.ErrSyntax
		}
		if req.Shard, errText = parseTarget(string(args[1]), c); errText != "" {
			return nil, errText
		}
		requests, all, args = append(requests, req), all.Union(req.Slots), args[2:]
	}
	return requests, ""
}

// cutRanges parses Valkey's ranges, which end at the first argument that is not a number.
func cutRanges(args [][]byte) (set slots.Set, rest [][]byte, errText string) {
	var earlier [][2]int
	for ; len(args) > 0; args = args[2:] {
		if _, isNumber := command.ParseInt(args[0]); !isNumber {
			break
		}
		if len(args) == 1 {
			return set, nil, "ERR No end slot for final slot range"
		}
		first, last, ok := parseRange(args)
		switch {
		case !ok:
			return set, nil, topology.ErrInvalidSlot
		case first > last:
			return set, nil, fmt.Sprintf("ERR Start slot number %d is greater than end slot number %d.", first, last)
		case addRange(&set, first, last) >= 0:
			r := earlier[slices.IndexFunc(earlier, func(r [2]int) bool { return r[0] <= last && first <= r[1] })]
			return set, nil, fmt.Sprintf("ERR Slot range %d-%d overlaps with previous range %d-%d.", first, last, r[0], r[1])
		}
		earlier = append(earlier, [2]int{first, last})
	}
	if set.Empty() {
		errText = "ERR No slot ranges specified"
	}
	return set, args, errText
}

// parseTarget returns the shard of a node. The node need not lead, because leadership may move at any time.
func parseTarget(id string, c topology.Cluster) (shard, errText string) {
	switch target, _ := c.Find(id); {
	case len(id) != nodeIDBytes:
		return "", fmt.Sprintf("ERR Invalid node name: %.128s", id)
	case target == nil:
		return "", "ERR Unknown node name: " + id
	case target == c[0]:
		return "", "ERR Target node can not be this node."
	default:
		return target.ID, ""
	}
}

// parseImport parses the arguments of CLUSTER MIGRATION IMPORT. The request has no id yet.
func parseImport(args [][]byte, c topology.Cluster) (req slots.Request, errText string) {
	if len(args)%2 != 0 {
		return req, errArity
	}
	for pair := range slices.Chunk(args, 2) {
		first, last, ok := parseRange(pair)
		switch {
		case !ok:
			return req, topology.ErrInvalidSlot
		case first > last:
			return req, fmt.Sprintf("ERR start slot number %d is greater than end slot number %d", first, last)
		}
		if twice := addRange(&req.Slots, first, last); twice >= 0 {
			return req, fmt.Sprintf("ERR Slot %d specified multiple times", twice)
		}
	}
	switch source := c.Owner(req.Slots); source {
	case nil:
		return req, "ERR slots belong to different source nodes"
	case c[0]:
		return req, "ERR this node is already the owner of the slot range"
	default:
		req.Action, req.Source, req.Shard = slots.ActionMigrate, source.ID, c[0].ID
		return req, ""
	}
}

// parseFilter parses the ID or ALL of CLUSTER MIGRATION STATUS and CANCEL.
func parseFilter(args [][]byte) (matches func(*slots.Migration) bool, errText string) {
	switch all, byID := command.IsWord(args[0], "all"), command.IsWord(args[0], "id"); {
	case !all && !byID:
		return nil, errUnknownArgument
	case all && len(args) != 1, byID && len(args) != 2:
		return nil, errArity
	default:
		return func(m *slots.Migration) bool { return all || m.ID == string(args[1]) }, ""
	}
}

func parseRange(args [][]byte) (first, last int, ok bool) {
	first, firstOK := wire.IntInRange(args[0], 0, slots.Count-1)
	last, lastOK := wire.IntInRange(args[1], 0, slots.Count-1)
	return first, last, firstOK && lastOK
}

// addRange adds slots to a set. It returns the first one that the set has already, or -1.
func addRange(set *slots.Set, first, last int) (twice int) {
	for slot := first; slot <= last; slot++ {
		if set.Has(slot) {
			return slot
		}
		set.Add(slot)
	}
	return -1
}
