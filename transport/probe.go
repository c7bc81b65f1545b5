package transport

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/redoubtdb/redoubt/transport/internal/resolve"
)

// probeInterval is the delay before CheckListening starts another attempt in parallel. The kernel would retransmit a
// lost SYN only after a full second.
const probeInterval = 50 * time.Millisecond

// CheckListening checks that a TCP connection to addr can be established. The remote kernel answers, so a busy or
// frozen process counts as reachable. It fails if nothing listens there or if there is no answer within timeout. The
// timeout is counted in ticks, so that a stall of this process is not blamed on the peer.
func (t *Transport) CheckListening(addr string, timeout time.Duration) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	results := make(chan error)
	tick := time.NewTicker(probeInterval)
	defer tick.Stop()
	for waited := time.Duration(0); waited < timeout; waited += probeInterval {
		if !t.spawn(func() {
			err := t.probe(ctx, addr)
			select {
			case results <- err:
			case <-ctx.Done():
			}
		}) {
			return ErrClosed
		}
		select {
		case err := <-results:
			return err
		case <-tick.C:
		}
	}
	return fmt.Errorf("%w: %w", ErrDial, ErrTimeout)
}

// probe fails only if the remote host or the network reports the address as unreachable. Local errors, such as a lack
// of file descriptors or a name that is not resolved, say nothing about the peer.
func (t *Transport) probe(ctx context.Context, addr string) error {
	conn, err := t.names.DialKnown(ctx, addr)
	if err == nil {
		_ = conn.Close()
		return nil
	}
	if errors.Is(err, resolve.ErrUnresolved) { // It may wrap the name server's own refusal.
		return nil
	}
	if isAny(err, syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.EHOSTUNREACH, syscall.ENETUNREACH, syscall.ETIMEDOUT) {
		return dialError(err)
	}
	return nil
}
