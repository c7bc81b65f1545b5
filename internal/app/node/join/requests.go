package join

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/node/life"
	"github.com/redoubtdb/redoubt/internal/app/node/peerport"
	"github.com/redoubtdb/redoubt/internal/base/release"
)

const (
	joinTimeout = 15 * time.Second // one attempt
	// quietAttempts is how many failures are normal while the other nodes start.
	quietAttempts = 5
	// formerSelfPeriod is how long after a node has replaced its former self a removal is taken to mean that one.
	formerSelfPeriod = 5 * time.Minute
)

// joinRequests is what has become of this process's requests to join. An operator's command makes them too, so the
// methods are safe for concurrent use.
type joinRequests struct {
	mu       sync.Mutex
	attempts int
	failure  string
	// acceptedBy is the client address at which a request has last succeeded, and acceptedAt is when one first did.
	acceptedBy             string
	acceptedAt, replacedAt time.Time
	reached                bool
}

func (r *joinRequests) facts() (_ life.Join, acceptedBy string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return life.Join{
		Tried: r.attempts > 0, Failure: r.failure, Accepted: r.acceptedBy != "", Reached: r.reached,
		Since: time.Since(r.acceptedAt), ReplacedSelf: time.Since(r.replacedAt) < formerSelfPeriod,
	}, r.acceptedBy
}

func (r *joinRequests) edit(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *joinRequests) noteContact() { r.edit(func() { r.reached = true }) }

// noteResult reports whether a request is the first that has succeeded.
func (r *joinRequests) noteResult(addr string, err error) (first bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.attempts++
	if err != nil {
		r.failure = err.Error()
		return false
	}
	if first = r.acceptedBy == ""; first {
		r.acceptedAt = time.Now()
	}
	r.failure, r.acceptedBy = "", addr
	return first
}

// joinNext asks the node that has been found in a cluster, or else the next of the join addresses.
func (m *Member) joinNext(ctx context.Context) {
	var attempts int
	m.joins.edit(func() { attempts = m.joins.attempts })
	addr := m.facts.Others.Cluster
	if all := m.resolve(ctx, m.joinAddrs()); addr == "" && len(all) > 0 {
		addr = all[attempts%len(all)]
	}
	if addr == "" {
		return
	}
	err := m.join(ctx, addr)
	if err == nil || m.facts.Others.Asked { // The verdict of a node that has asked is logged, with this failure.
		return
	}
	level, details := slog.LevelInfo, []any{"by", addr, "err", err}
	if attempts >= quietAttempts {
		level = slog.LevelWarn
		details = append(details, "cure", life.NewJoinAdvice)
	}
	m.log.Log(ctx, level, "could not join yet", details...)
}

// Join is an operator's command to send a join request to a member's client address.
func (m *Member) Join(ctx context.Context, addr string) error {
	voters, nonVoters := m.node.Suffrage()
	switch v := m.Verdict(); {
	case voters+nonVoters > 0 && v.Standing == life.Outside:
		return fmt.Errorf("this node joins only the cluster that its settings name: %s", v.Text())
	case voters+nonVoters > 0:
		return errors.New("this node is in a cluster already")
	case v.State == life.Listening && m.cfg.Settings.Bootstrap:
		return errors.New(v.Why + "; to make it join, start it with replicaof")
	}
	defer m.lookSoon()
	return m.join(ctx, addr)
}

// join sends a join request. The member forwards it to the leader.
func (m *Member) join(ctx context.Context, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	st := m.statusAt(ctx, addr)
	if err := m.inherit(st); err != nil {
		return err
	}
	req, advice, err := m.host.Approach(ctx, addr)
	if err == nil {
		err = m.requestJoin(ctx, addr, st, req)
	}
	if err == nil && (st == nil || len(st.Members) == 0) { // The member has come up in between.
		err = m.inherit(m.statusAt(ctx, addr))
	}
	if err != nil && advice != "" {
		err = fmt.Errorf("%w. %s", err, advice)
	}
	if m.joins.noteResult(addr, err) {
		m.logJoined(ctx, addr)
	}
	return err
}

// requestJoin takes the status of the member at addr, or nil.
func (m *Member) requestJoin(ctx context.Context, addr string, st *cluster.ClusterStatus, req peerport.Request) error {
	self, _ := json.Marshal(req) // A Request always encodes.
	listed, led := false, false
	if st != nil {
		_, listed = st.Member(m.cfg.Settings.NodeID)
		led = st.LeaderID != ""
		// An older leader would add this node, and then never reach it.
		if leader, _ := st.Leader(); leader.RunsOlderRelease() {
			return fmt.Errorf("the leader %s is refused, because %s", leader.ID, release.AdviceOlder)
		}
	}
	if listed {
		m.joins.edit(func() { m.joins.replacedAt = time.Now() })
	}
	_, err := m.ask(ctx, addr, "REDOUBT", "ADMIN", cluster.OpJoin, string(self))
	if err != nil && listed && !led {
		return fmt.Errorf("%w; this node has lost its data, and its cluster has no leader: "+
			"if that has lost its majority, start the other nodes or see docs/operate/DISASTER.md", err)
	}
	return err
}

// statusAt returns nil if the node at addr does not answer.
func (m *Member) statusAt(ctx context.Context, addr string) *cluster.ClusterStatus {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	st, _ := m.askStatus(ctx, addr)
	return st
}

// logJoined logs a successful join, with a note if the cluster cannot yet tolerate a failure.
func (m *Member) logJoined(ctx context.Context, by string) {
	m.log.Info("joined the cluster", "by", by)
	if st := m.statusAt(ctx, by); st != nil && len(st.Members) == 2 && m.cfg.Settings.Expect < 3 {
		m.log.Info("this cluster has two nodes", "hint", cluster.TwoVotersWarning)
	}
}
