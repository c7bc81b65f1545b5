package route

import (
	"slices"

	"github.com/redoubtdb/redoubt/internal/app/proxy/relay"
)

// An application with CLIENT TRACKING keeps replies in a cache, and relies on an invalidation when a key changes.
// Package relay does most of the work. It remembers the application's CLIENT TRACKING command, and sends that command
// to each shard before the application's first command there. Each shard then sends the invalidations for the keys that
// were read at that shard. Package relay also empties the cache when a shard's node is lost. This file deals with what
// is left: scatters, and the option BCAST.

// invalidate passes on an invalidation that a helper has received.
//
// A scatter holds a reply back until all earlier commands have their replies. Suppose that it holds the reply to GET k
// when the shard invalidates k. If the invalidation overtook that reply, the application would cache the old value for
// good. But the invalidation cannot simply wait either, because the application may have cached k earlier, and would
// use that copy for as long as another shard is slow. So the invalidation is passed on twice: at once, and again after
// the replies that its shard had sent before it.
func (r *Router) invalidate(from *Upstream, push []byte) {
	if r.closed || !r.main.CarriesCache() {
		// A shard may still send invalidations after the application has sent CLIENT TRACKING OFF or HELLO 2 to another
		// shard. The application does not expect them any more.
		return
	}
	r.main.Push(push)
	if held := from.lastReplied; held != nil && held.parts != nil {
		held.invalidations = append(held.invalidations, push...)
		r.fanOut.bytes += len(push)
	}
}

// repeatInvalidations is called when the application has got the replies of a call. Invalidations that arrived while
// the scatter held those replies have overtaken them, so repeatInvalidations sends these invalidations a second time.
//
// Repeating single invalidations works only while each shard's replies arrive in the order of the calls. A misrouted
// call breaks that order, because it is sent again to a shard that may have answered later calls already. So once the
// scatter has had to try again, repeatInvalidations tells the application to empty its whole cache instead. That costs
// little: calls are misrouted when a slot moves, and the Router then empties the cache anyway (see updateTable).
func (sc *scatter) repeatInvalidations(c *splitCall) {
	sc.bytes -= len(c.invalidations)
	if sc.detours > 0 {
		sc.router.main.Invalidate()
	} else if len(c.invalidations) > 0 {
		sc.router.main.Push(c.invalidations)
	}
}

// cachingChoice is the CLIENT CACHING command that applies to a call of a scatter. With CLIENT CACHING YES or NO, an
// application chooses whether the keys of its next command are tracked. The zero value means that the call has no such
// command.
//
// CLIENT CACHING affects only the next command or transaction on its connection. So it is sent again before each
// attempt at the call, and before each part of a call that is split.
type cachingChoice struct {
	command []byte
	// pending is set if the application still waits for the reply to CLIENT CACHING. It is not set if that command was
	// answered before the scatter began.
	pending bool
	// subrequest is the latest attempt to send the CLIENT CACHING, or nil.
	subrequest *subrequest
}

// forwardChoice gives the application the reply to the CLIENT CACHING command that precedes c in the pipeline. It does
// nothing if there is no such command, or if the application has that reply already. Call forwardChoice only once all
// parts of c have their replies.
func (sc *scatter) forwardChoice(c *splitCall) {
	switch e := c.choice.subrequest; {
	case !c.choice.pending:
	case e == nil || e.misrouted(): // The scatter has refused the call.
		sc.router.main.Forward(sc.now, relay.ErrorReply(relay.ErrNoOwner))
	default:
		sc.router.main.Forward(sc.now, e.reply)
	}
}

// trackEverywhere is the fan-out of CLIENT TRACKING with BCAST. Once the application has the OK, it relies on hearing
// of every change at every shard. So the fan-out sends the command to all shards with a leader, and answers only after
// they have replied. A shard that is down gets the command when it is back. The cache is emptied at that moment,
// because changes may have been missed.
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
