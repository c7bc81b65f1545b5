package join

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/node/peerport"
)

const (
	joinTimeout  = 15 * time.Second // one attempt
	joinRetryMin = 200 * time.Millisecond
	joinRetryMax = 5 * time.Second
)

// Start starts the goroutine that brings this node into the configured cluster, retrying until it succeeds. A failed
// join never leads to a bootstrap. A node with state is already a member, and uses the addresses only to find peers
// that have moved.
func (m *Member) Start(shards Shards) {
	ctx, cancel := context.WithCancel(context.Background())
	m.stop = cancel
	if m.awaitsOthers.Load() {
		m.running.Go(func() { m.hearOthers(ctx) })
	}
	if !m.knowsItsCluster() {
		m.running.Go(func() { m.watchVacancies(ctx, shards) })
	}
	discovers := m.cfg.Expect > 0 || m.waitsToBootstrap
	if m.memberCount() == 0 && !discovers { // Discovery keeps asking to join until the node has a configuration.
		m.running.Go(func() { m.watchEarlyRemoval(ctx) })
	}
	addrs := m.joinAddrs()
	if len(addrs) == 0 && m.cfg.Expect != 1 && !m.waitsToBootstrap {
		m.logAlone()
		return
	}
	run := m.joinLoop
	if discovers {
		run = m.discover
	}
	switch {
	case m.memberCount() == 0: // The node may have state nonetheless, if it was stopped while joining.
	case m.hadState:
		m.log.Info("this node has state, so it does not join again; the join addresses are used only to find a leader")
		run = m.rediscover
		m.running.Go(func() { m.watchSuccessor(ctx, addrs) })
	default:
		return // The node has just bootstrapped.
	}
	m.running.Go(func() { run(ctx, addrs) })
}

var errNoJoinAddrs = errors.New(`it has neither bootstrap nor join, so it waits for "redoubt cluster join"`)

// logAlone logs advice for a node that has no join addresses.
func (m *Member) logAlone() {
	switch m.memberCount() {
	case 0:
		m.noteFailure(errNoJoinAddrs)
		m.log.Warn("this node is not in a cluster and serves no data: start it with --bootstrap to create one, or with "+
			"--join and the client address of a member, or add it with redoubt cluster join", "addr", m.respAddr)
	case 1:
		m.log.Info("this cluster has one node", "hint", cluster.SingleNodeWarning)
	}
}

func (m *Member) joinLoop(ctx context.Context, addrs []string) {
	wait := joinRetryMin
	for i := 0; ; i++ {
		all := m.resolve(ctx, addrs)
		addr := all[i%len(all)]
		err := m.Join(ctx, addr)
		if err == nil {
			m.logJoined(ctx, addr)
			m.awaitFirstContact(ctx)
			return
		}
		level := slog.LevelInfo
		if wait == joinRetryMax { // Early failures are normal while the other nodes start.
			level = slog.LevelWarn
		}
		m.log.Log(ctx, level, "could not join yet", "by", addr, "err", err)
		if !tick.Sleep(ctx, wait) {
			return
		}
		if m.memberCount() > 0 {
			return // The leader has begun to add this node, and its announcements complete the join.
		}
		wait = min(2*wait, joinRetryMax)
	}
}

// Join sends a join request to a member's client address. The member forwards it to the leader.
func (m *Member) Join(ctx context.Context, addr string) error {
	if m.memberCount() > 0 {
		return errors.New("this node is in a cluster already")
	}
	if m.bootstrapsLate.Load() {
		return errors.New("this node is about to create a cluster of its own; to make it join, start it with replicaof")
	}
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	req, advice, err := m.port.Approach(ctx, addr)
	if err == nil {
		err = m.requestJoin(ctx, addr, req)
	}
	if err != nil && advice != "" {
		err = fmt.Errorf("%w. %s", err, advice)
	}
	if err == nil {
		m.acceptedBy.Store(&addr)
	}
	m.noteFailure(err)
	return err
}

// noteFailure sets the result of JoinFailure. A nil error clears it.
func (m *Member) noteFailure(err error) {
	failure := ""
	if err != nil {
		failure = strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	m.failure.Store(&failure)
}

// JoinFailure returns what has last kept the node from joining or forming a cluster, in one line, or "".
func (m *Member) JoinFailure() string {
	if failure := m.failure.Load(); failure != nil {
		return *failure
	}
	return ""
}

func (m *Member) requestJoin(ctx context.Context, addr string, req peerport.Request) error {
	self, err := json.Marshal(req)
	if err != nil {
		return err
	}
	st, statusErr := m.askStatus(ctx, addr)
	listed := statusErr == nil && m.noteFormerSelf(st)
	_, err = m.ask(ctx, addr, "REDOUBT", "ADMIN", cluster.OpJoin, string(self))
	if err != nil && listed && st.LeaderID == "" {
		return fmt.Errorf("%w; this node has lost its data, and its cluster has no leader: "+
			"if that has lost its majority, start the other nodes or see docs/operate/DISASTER.md", err)
	}
	return err
}
