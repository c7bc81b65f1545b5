package workload

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/integration/chaos/workload/check"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

const (
	finalTimeout      = 10 * time.Second // for one read
	finalPause        = 20 * time.Millisecond
	finalBatch        = 500 // keys of one MGET
	barrierRetryPolls = 50  // polls before the barrier is written again
)

// writeUntilAcked retries a write until it is acknowledged, so it may be applied more than once.
func (r *run) writeUntilAcked(ctx context.Context, words ...string) error {
	c := newClient(ctx, r, r.o.Clients)
	defer c.close()
	for c.connect(ctx, c.isLeader) {
		if _, outcome, _ := c.write(words...); outcome == check.Acked {
			return nil
		}
	}
	return fmt.Errorf("%s: %s is not acknowledged: %w", r.name, words[0], context.Cause(ctx))
}

// readOnAllNodes reads keys on every node of their shard, after that node has applied all writes completed before the
// call. It calls got for each batch with the index of the batch's first key.
func (r *run) readOnAllNodes(
	ctx context.Context, keys []string, got func(node string, i int, values []respclient.Value),
) error {
	barrier := []string{"SET", r.prefix + "final", strconv.FormatInt(r.now(), 10)}
	if err := r.writeUntilAcked(ctx, barrier...); err != nil {
		return err
	}
	for _, addr := range r.holders() {
		n := &node{run: r, addr: addr}
		err := n.await(ctx, barrier)
		for i := 0; err == nil && i < len(keys); i += finalBatch {
			var values []respclient.Value
			if values, err = n.readUntilAnswered(ctx, keys[i:min(len(keys), i+finalBatch)]); err == nil {
				got(addr, i, values)
			}
		}
		n.disconnect()
		if err != nil {
			return err
		}
	}
	return nil
}

// node is a reconnecting connection to one node.
type node struct {
	*run
	addr string
	conn *respclient.Conn
}

func (n *node) disconnect() {
	if n.conn != nil {
		_ = n.conn.Close()
		n.conn = nil
	}
}

// await waits until the node has applied the barrier write set. A faulty cluster may lose that write too, so it is
// repeated periodically to let the final reads proceed.
func (n *node) await(ctx context.Context, set []string) error {
	for tries := 1; ; tries++ {
		v, err := n.readUntilAnswered(ctx, set[1:2])
		if err != nil || v[0].Str == set[2] {
			return err
		}
		if !sleep(ctx, finalPause) {
			return fmt.Errorf("%s: %s has not applied the last write: %w", n.name, n.addr, context.Cause(ctx))
		}
		if tries%barrierRetryPolls == 0 {
			if err := n.run.writeUntilAcked(ctx, set...); err != nil {
				return err
			}
		}
	}
}

// readUntilAnswered retries an MGET until the node answers.
func (n *node) readUntilAnswered(ctx context.Context, keys []string) ([]respclient.Value, error) {
	for {
		v, err := n.try(ctx, keys)
		if err == nil {
			return v, nil
		}
		n.disconnect()
		if !sleep(ctx, finalPause) {
			return nil, fmt.Errorf("%s: %s does not answer: %w", n.name, n.addr, errors.Join(err, context.Cause(ctx)))
		}
	}
}

func (n *node) try(ctx context.Context, keys []string) ([]respclient.Value, error) {
	if n.conn == nil {
		conn, err := n.dialLocal(ctx, n.addr, finalTimeout)
		if err != nil {
			return nil, err
		}
		n.conn = conn
	}
	v, err := n.conn.Do(append([]string{"MGET"}, keys...)...)
	switch {
	case err != nil:
		return nil, err
	case v.IsError():
		return nil, errors.New(v.Str)
	case len(v.Elems) != len(keys):
		return nil, fmt.Errorf("MGET of %d keys answered %d values", len(keys), len(v.Elems))
	}
	return v.Elems, nil
}
