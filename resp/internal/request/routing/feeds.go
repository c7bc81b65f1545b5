package routing

import (
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/contract/changefeed"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
)

// The stream of a change feed is in no slot, but in the shard that ends its name. Clients know only slots, so they are
// sent there with ASK. After MOVED they would take the other keys of the name's slot there too.

// here stands for this node's shard, or its cluster if that has no shards.
const here = "."

// feedCall is a call whose keys are all streams of feeds.
type feedCall struct {
	// shard has the streams. It is empty if they are in several.
	shard string
	// slot is where clients believe the first one to be.
	slot int
}

// asFeedCall recognizes a feedCall. A key that merely has such a name is routed like any other.
func (r *Router) asFeedCall(spec *command.Spec, args [][]byte) (call feedCall, ok bool) {
	if !spec.ReadsFeeds || !changefeed.Mentioned(args) {
		return call, false
	}
	refs, _ := spec.FindKeys(args) // The executor rejects malformed arguments.
	for i, ref := range refs {
		switch shard := r.shardOfStream(string(args[ref.Pos])); {
		case shard == "":
			return call, false
		case i == 0:
			call = feedCall{shard, slots.Of(args[ref.Pos])}
		case shard != call.shard:
			call.shard = ""
		}
	}
	return call, len(refs) > 0
}

// shardOfStream returns the shard that has a feed's stream of some name, or "".
func (r *Router) shardOfStream(name string) string {
	feed, shard, ok := changefeed.ParseStreamName(name)
	if !ok {
		return ""
	}
	switch own := r.backend.FeedStream(feed); own {
	case "":
		return ""
	case name:
		return here
	}
	if st := r.backend.Slots(); st != nil {
		if peer, known := st.Peers[shard]; known && !peer.Removed {
			return shard
		}
	}
	return ""
}

// routeFeedCall is Check for a feedCall on a node of a shard.
func (r *Router) routeFeedCall(spec *command.Spec, call feedCall) string {
	switch {
	case call.shard == "":
		return command.ErrCrossSlot
	case call.shard != here:
		return askText(call.slot, r.leaderOf(call.shard))
	case r.backend.Leading(), !spec.Is(command.Write) && !r.roles.SlotsUnknown():
		return ""
	}
	if leader := r.roles.LeaderAddr(); !r.backend.Leading() { // It must not redirect the client to itself.
		return askText(call.slot, leader)
	}
	return ""
}

// routeUnknownFeed answers a client that ASK has brought to this shard for a feed that this node lacks, as while one is
// created or dropped. The owner of the name's slot would only send it back. It returns "" for any other call.
func (r *Router) routeUnknownFeed(s *session.Session, spec *command.Spec, args [][]byte, slot int) string {
	if last := s.Shared.LastCmd.Load(); last == nil || last.Name != "asking" {
		return ""
	}
	key, _ := firstKey(spec, args)
	feed, shard, _ := changefeed.ParseStreamName(string(key))
	switch st := r.backend.Slots(); {
	case !changefeed.IsStreamName(key) || st == nil || shard != st.Shard || st.Owns(slot):
		return ""
	case !r.backend.Leading():
		return askText(slot, r.roles.LeaderAddr())
	}
	return changefeed.CodeNoFeed + " this shard has no feed " + strconv.Quote(feed[:min(len(feed), 64)])
}

// leaderOf returns the address of another shard's leader, or "".
func (r *Router) leaderOf(shard string) string {
	if routes := r.backend.RoutingTable(); routes != nil {
		if p := routes.Shard(shard); p != nil && p.Leader() != nil {
			return role.RedisAddr(p.Leader().RespAddr)
		}
	}
	return ""
}

func askText(slot int, addr string) string {
	if addr == "" {
		return role.ErrNoLeader
	}
	return "ASK " + strconv.Itoa(slot) + " " + addr
}
