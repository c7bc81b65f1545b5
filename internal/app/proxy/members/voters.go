package members

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/internal/app/proxy/readquorum"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Offer returns the read quorum that the leader has last named, or nil.
func (d *Directory) Offer() *readquorum.Offer {
	if leader := d.leader.Load(); leader != nil {
		return leader.offer.Load()
	}
	return nil
}

// recordOffer takes the result of a probe, and its time.
func (n *Node) recordOffer(q *link.ReadQuorum, took time.Duration) {
	if q == nil || n.view != nil && n.view.Removed { // A removed shard waits for the proxy's connections to end.
		n.offer.Store(nil)
		return
	}
	n.trips.usual.Note(took)
	n.offer.Store(&readquorum.Offer{ReadQuorum: q, Digest: q.Digest(), Detour: time.Duration(n.trips.usual) + q.Delay})
}

// DialMember returns a connection to a member, on which the proxy has logged in.
func (d *Directory) DialMember(ctx context.Context, id string) (net.Conn, error) {
	n, err := d.await(ctx, func(now time.Time) *Node { return d.memberNamed(now, id) })
	if err != nil {
		return nil, err
	}
	nc, err := n.Dial(ctx)
	if err != nil {
		return nil, err
	}
	side := sideConn{node: n, ctx: ctx, conn: respclient.NewConn(nc)}
	side.conn.Timeout = callTimeout
	var info link.Info
	err = side.call(&info, "INFO")
	if err == nil && info.ID != id {
		err = errors.New("another node answers")
	}
	if err != nil {
		side.close()
		return nil, err
	}
	_ = nc.SetDeadline(time.Time{}) // It fails only if the connection is closed, which the first question shows.
	return nc, nil
}

// memberNamed prefers the address that a member announces, because a seed may be a load balancer.
func (d *Directory) memberNamed(now time.Time, id string) (found *Node) {
	for _, n := range d.nodes {
		if n.info.ID == id && n.answers(now) && (found == nil || n.member != "") {
			found = n
		}
	}
	return found
}
