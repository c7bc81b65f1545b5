package cluster

import (
	"context"
	"time"

	"github.com/hashicorp/raft"

	"github.com/redoubtdb/redoubt/cluster/internal/lifecycle"
)

func trySignal(ch chan<- struct{}) bool { return lifecycle.TrySignal(ch) }

func isClosed(ch <-chan struct{}) bool { return lifecycle.IsClosed(ch) }

func sleep(d time.Duration, a, b <-chan struct{}) bool { return lifecycle.Sleep(d, a, b) }

func (n *Node) sleep(ctx context.Context, d time.Duration) bool { return n.life.Sleep(ctx, d) }

func (n *Node) spawn(f func()) { n.life.Go(f) }

func (n *Node) every(period func() time.Duration, f func()) { n.life.Every(period, f) }

// everyTick calls f once per tick.Busy while the log grows or busy returns true, and once per tick.Idle otherwise.
func (n *Node) everyTick(busy func() bool, f func()) { n.life.EveryTick(n.raft.LastIndex, busy, f) }

// opTimeoutMin is the minimum timeout of internal operations. No client library would retry them, and a slow disk may
// need the time.
const opTimeoutMin = 5 * time.Second

func (n *Node) opTimeout() time.Duration { return max(n.cfg.WriteTimeout(), opTimeoutMin) }

// wait waits for a Raft future, for opTimeout at most.
func (n *Node) wait(f raft.Future) error { return n.life.Await(f, n.opTimeout()) }
