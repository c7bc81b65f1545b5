package allshards

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
)

// A share that exceeds a frame, such as that of a cursor over many large documents, travels in pieces. The answer to
// the search has only its size. The leader keeps the bytes, and the node that asked reads them one piece after the
// other. If the leader is lost meanwhile, the whole search is repeated.

const (
	pieceBytes = 4 << 20
	// keepFor is how long a leader keeps a share of which no piece is asked for.
	keepFor = 10 * time.Second
)

var (
	errNoRoom  = errors.New("other large results are in transit")
	errNotKept = errors.New("the leader no longer has the results")
)

// Room bounds the memory of large shares. It is safe for concurrent use.
type Room struct {
	// BytesMax must be set before the first use.
	BytesMax func() int64

	mu    sync.Mutex
	bytes int64
}

// take reserves memory until release is called, which may happen more than once.
func (r *Room) take(bytes int64) (release func(), err error) {
	limit := r.BytesMax()
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.bytes+bytes > limit {
		return nil, errNoRoom
	}
	r.bytes += bytes
	return sync.OnceFunc(func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.bytes -= bytes
	}), nil
}

// kept is a share that waits to be read.
type kept struct {
	data    []byte
	release func()
	expiry  *time.Timer
}

// keep takes the data out of an answer if they exceed a frame.
func (r *Running) keep(id uint64, a *Answer) error {
	data := a.Share.Data
	if len(data) <= command.SearchShareBytesMax {
		return nil
	}
	release, err := r.Outgoing.take(int64(len(data)))
	if err != nil {
		return err
	}
	k := &kept{data: data, release: release}
	k.expiry = time.AfterFunc(keepFor, func() { r.kept.CompareAndDelete(id, k); release() })
	r.kept.Store(id, k)
	a.Share.Data, a.KeptBytes = nil, len(data)
	return nil
}

func (r *Running) forget(id uint64) {
	if k, found := r.kept.LoadAndDelete(id); found {
		k.(*kept).expiry.Stop()
		k.(*kept).release()
	}
}

// piece answers a Query that has a PieceAt. The last piece frees the share.
func (r *Running) piece(id uint64, at int) (Answer, error) {
	found, _ := r.kept.Load(id)
	k, _ := found.(*kept)
	if k == nil || at < 0 || at >= len(k.data) {
		return Answer{}, errNotKept
	}
	end := min(at+pieceBytes, len(k.data))
	if end == len(k.data) {
		r.forget(id)
	} else {
		k.expiry.Reset(keepFor)
	}
	return Answer{Share: command.SearchShare{Data: k.data[at:end]}}, nil
}

// fetchKept completes the answers whose data the shards have kept. Their memory counts until ctx ends.
func fetchKept(ctx context.Context, s Searchers, id uint64, answers []shardAnswer) (refusal string, err error) {
	var bytes int64
	for _, a := range answers {
		bytes += int64(a.KeptBytes)
	}
	if bytes == 0 {
		return "", nil
	}
	if limit := s.Incoming().BytesMax(); bytes > limit {
		return fmt.Sprintf("ERR the results of the shards exceed %d bytes", limit), nil
	}
	release, err := s.Incoming().take(bytes)
	if err != nil {
		return "", err
	}
	var wg sync.WaitGroup
	for i := range answers {
		if a := &answers[i]; a.KeptBytes > 0 {
			wg.Go(func() { a.err = a.fetch(ctx, s, id) })
		}
	}
	wg.Wait()
	for _, a := range answers {
		if a.err != nil {
			release()
			return "", fmt.Errorf("shard %.8s: %w", a.shard, a.err)
		}
	}
	context.AfterFunc(ctx, release)
	return "", nil
}

func (a *shardAnswer) fetch(ctx context.Context, s Searchers, id uint64) error {
	data := make([]byte, 0, a.KeptBytes)
	for len(data) < a.KeptBytes {
		piece, err := s.Search(ctx, a.shard, Query{ID: id, PieceAt: new(len(data))})
		if err != nil {
			return err
		}
		if len(piece.Share.Data) == 0 {
			return errNotKept
		}
		data = append(data, piece.Share.Data...)
	}
	a.Share.Data, a.KeptBytes = data, 0
	return nil
}
