package route

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/proxy/relay"
)

// CLIENT TRACKING is a setting, so each shard learns of it ahead of the application's first command there, and then
// invalidates the keys that the application reads there. Package relay empties the cache when a shard's node is lost.

// invalidate takes an invalidation from a helper.
//
// A scatter holds a reply until all earlier commands have theirs, so an invalidation could overtake the reply that it
// outdates, and the application would then keep that reply for good. But the application may also have an older copy of
// the key, which must not wait for a slow shard. So the invalidation is passed on at once, and again behind the replies
// that its shard has sent ahead of it.
func (r *Router) invalidate(from *Upstream, push []byte) {
	if r.closed || !r.main.CarriesCache() { // A shard hears late of CLIENT TRACKING OFF, and later still of HELLO 2.
		return
	}
	r.main.Push(push)
	if held := from.lastReplied; held != nil && held.parts != nil {
		held.invalidations = append(held.invalidations, push...)
		r.fanOut.bytes += len(push)
	}
}

// repeatInvalidations follows the replies of a call. Once a scatter has sent calls a second time, a shard's replies no
// longer come in the order of the calls, so its invalidations have no right place among them. The whole cache is then
// emptied, as the move of the slot has done anyway.
func (sc *scatter) repeatInvalidations(c *splitCall) {
	sc.bytes -= len(c.invalidations)
	if sc.detours > 0 {
		sc.router.main.Invalidate()
	} else if len(c.invalidations) > 0 {
		sc.router.main.Push(c.invalidations)
	}
}

// cachingChoice is the CLIENT CACHING that applies to a call of a scatter. It leaves in front of each attempt at the
// call, and in front of each part if the call is split. The zero value stands for none.
type cachingChoice struct {
	command []byte
	// pending is set if the application waits for the reply to the command.
	pending bool
	// subrequest is the latest attempt, or nil.
	subrequest *subrequest
}

// forwardChoice answers the CLIENT CACHING in front of a call whose parts all have a reply.
func (sc *scatter) forwardChoice(c *splitCall) {
	switch e := c.choice.subrequest; {
	case !c.choice.pending:
	case e == nil || e.misrouted(): // The scatter has refused the call.
		sc.router.main.Forward(sc.now, relay.ErrorReply(relay.ErrNoOwner))
	default:
		sc.router.main.Forward(sc.now, e.reply)
	}
}

// trackEverywhere is the fan-out of CLIENT TRACKING with BCAST, whose OK must mean that the shards report their
// changes. A shard that is down follows when it is back, and the cache is emptied then.
func trackEverywhere(f *fanOut) {
	r := f.router
	subrequests := f.sendEach(f.table().live(), verbatim(f.head().Raw))
	f.then(func() {
		accepted := slices.DeleteFunc(slices.Clone(subrequests), (*subrequest).failed)
		if len(accepted) == 0 {
			f.answer(subrequests[0].failure())
			return
		}
		f.answer(accepted[0].reply)
		for _, e := range accepted {
			r.upstreamAt(e.shard).helper.ShareSetting()
		}
	})
}
