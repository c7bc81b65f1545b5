package outbound

import (
	"time"

	gometrics "github.com/armon/go-metrics"
	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/api"
	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// Raft contacts each follower from two goroutines, each on a random timer. An idle leader parks both, and sends one
// keepalive per follower at times when it is awake anyway (docs/adr/0034).

// heartbeatDelayMax lets a heartbeat through now and then, so that its metric does not stop on an idle leader.
const heartbeatDelayMax = 5 * time.Second

// heartbeat sends one of Raft's heartbeats, but not before it is needed. The first is never delayed, because it tells a
// new follower the leader's address.
func (t *Transport) heartbeat(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	p := t.pipelines.get(id)
	if p == nil {
		return t.sendHeartbeat(id, target, args, resp)
	}
	for start := time.Now(); p.heartbeatOK.Load() && p.keepsContact() && time.Since(start) < heartbeatDelayMax; {
		if !lifecycle.Sleep(tick.Until(tick.Idle), p.all.stopping, nil) || !p.all.leads(args.Term) {
			resp.Success = false // A late heartbeat would delay the election, and Raft would log an error.
			return nil
		}
	}
	err := t.sendHeartbeat(id, target, args, resp)
	p.heartbeatOK.Store(err == nil)
	return err
}

// sendHeartbeat also measures the round trip. Raft's own metric includes the time for which a heartbeat is held back,
// so package metrics drops that one and exports this one under its name.
func (t *Transport) sendHeartbeat(
	id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	start := time.Now()
	err := t.Base.AppendEntries(id, target, args, resp)
	if err == nil {
		gometrics.MeasureSinceWithLabels([]string{"raft_replication_heartbeat"}, start,
			[]gometrics.Label{{Name: "peer_id", Value: string(id)}})
	}
	return err
}

// keepsContact reports whether the pipeline is idle and the follower answers its keepalives, which Raft counts as
// contact on both nodes.
func (p *pipeline) keepsContact() bool {
	return p.idle.Load() && time.Since(p.LastResponse()) < p.all.idleSleep()*5/4
}

// keepalivesMax is how many keepalives are sent before Raft's replication goroutine gets to check whether it should
// stop.
const keepalivesMax = 10

// keepaliveWhileIdle blocks Raft's replication goroutine and sends keepalives while the log ends at index, which the
// follower knows to be committed. Otherwise that goroutine would wake at every commit timeout, which has to be short
// because it also paces catch-up.
func (p *pipeline) keepaliveWhileIdle(term, index uint64) {
	for range keepalivesMax {
		if !p.sleep(index) || !p.all.leads(term) || p.sendKeepalive() != nil {
			return // Raft notices a failure on its next send.
		}
	}
}

func (p *pipeline) sendKeepalive() error {
	p.sendLock <- struct{}{}
	defer func() { <-p.sendLock }()
	return p.sendEmptyLocked()
}

// sleep waits until the next keepalive is due. It returns false if the log grows past index, or if Raft needs its
// goroutine for another reason.
func (p *pipeline) sleep(index uint64) bool {
	due := tick.After(p.all.idleSleep())
	for !p.all.awake.Load() {
		if last, err := p.logs.LastIndex(); err != nil || last > index {
			return false
		}
		select {
		case <-p.appended:
		case <-due:
			return true
		case <-p.all.stopping:
			return false
		}
	}
	return false
}

func (ps *pipelines) keepAwake(on bool) {
	ps.awake.Store(on)
	ps.awakeChanges.Add(1)
	ps.thrift.Hurry("")
	ps.wake()
}

// IdleSleep returns the period of an idle leader's messages.
func IdleSleep(p api.Profile) time.Duration { return p.Suspicion * 4 / 5 }
