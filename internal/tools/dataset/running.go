package dataset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/base/tick"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
	"github.com/redoubtdb/redoubt/internal/tools/content"
)

// An operation outlasts a failover, a restart or a move of slots by being tried again.
const (
	attemptsMax = 20
	retryPause  = time.Second
)

// running is a server, or the masters of all its shards.
type running struct {
	name   string
	filter Filter
	*masters
}

func openRunning(ctx context.Context, url string, o Options) (*running, error) {
	url = strings.TrimSpace(url)
	e, err := clusterclient.ParseEndpoint(url)
	if err != nil {
		return nil, fmt.Errorf("it %w", err)
	}
	_, rest, _ := strings.Cut(url, "://")
	_, path, _ := strings.Cut(rest[strings.LastIndex(rest, "@")+1:], "/")
	if path != "" && path != "0" {
		return nil, errors.New("the URL must end with the port; --db chooses databases")
	}
	r := &running{name: "redis://" + e.Addr, filter: o.Filter}
	if e.TLS = e.TLS || o.Access.TLS; e.TLS {
		r.name = "rediss://" + e.Addr
		e.Files = o.Access.Files
	}
	if r.masters, err = findMasters(ctx, e, o.Access); err != nil {
		return nil, fmt.Errorf("%s: %w", r.name, clusterclient.Explain(err, clusterclient.Importer))
	}
	return r, nil
}

func (r *running) Info() Info        { return Info{Name: r.name, Running: true} }
func (*running) Advance(int64) error { return nil }

// retry calls try until it succeeds or is refused for good, and looks for the masters again in between.
func (r *running) retry(ctx context.Context, try func() error) error {
	err := try()
	for attempt := 1; err != nil; attempt++ {
		if errors.As(err, new(callerError)) {
			return err
		}
		if attempt == attemptsMax || errors.As(err, new(respclient.ReplyError)) && !isPassing(err) {
			return fmt.Errorf("%s: %w", r.name, err)
		}
		if !tick.Sleep(ctx, retryPause) {
			return context.Cause(ctx)
		}
		if err = r.connect(ctx); err == nil {
			err = try()
		}
	}
	return nil
}

// isPassing reports whether a refusal may end by itself, or at another node.
func isPassing(err error) bool {
	refusal, _ := errors.AsType[respclient.ReplyError](err)
	code, _, _ := strings.Cut(string(refusal), " ")
	return clusterclient.IsTransient(code) || slices.Contains([]string{"MOVED", "REDIRECT", "MASTERDOWN", "BUSY"}, code)
}

// lacksDatabase reports whether a server has no database of the number, and so none of its keys.
func lacksDatabase(err error) bool {
	refusal, _ := err.(respclient.ReplyError)
	return strings.Contains(string(refusal), "DB index") || strings.Contains(string(refusal), "SELECT is not allowed")
}

func (r *running) Databases(ctx context.Context) (all []int, err error) {
	err = r.retry(ctx, func() error {
		databases, _, err := r.survey()
		for _, db := range databases {
			if !slices.Contains(all, db.Number) {
				all = append(all, db.Number)
			}
		}
		return err
	})
	return all, err
}

func (r *running) Scan(ctx context.Context, db int, use func([]string) error) error {
	return r.onStableMasters(ctx, func() error {
		for _, n := range r.nodes {
			if err := r.filter.scan(n.server, db, use); err != nil && !lacksDatabase(err) {
				return err
			}
		}
		return nil
	})
}

// onStableMasters repeats a scan after any change of masters. A cursor is valid on one server only, and keys may have
// moved to a shard that was scanned before.
func (r *running) onStableMasters(ctx context.Context, scan func() error) error {
	return r.retry(ctx, func() error {
		began := r.nodes
		if err := scan(); err != nil {
			return err
		}
		if err := r.connect(ctx); err != nil {
			return err
		}
		if !slices.EqualFunc(began, r.nodes, func(a, b *node) bool { return a.addr == b.addr && a.slots == b.slots }) {
			return errors.New("its slots keep moving")
		}
		return nil
	})
}

func (r *running) Read(ctx context.Context, db int, keys []string) ([]content.Value, error) {
	values := make([]content.Value, len(keys))
	return values, r.retry(ctx, func() error {
		for _, n := range r.nodes {
			if err := n.read(db, keys, values); err != nil && !lacksDatabase(err) {
				return err
			}
		}
		return nil
	})
}

// read fills in the values of those keys that are in the node's slots.
func (n *node) read(db int, keys []string, values []content.Value) error {
	var own []string
	var places []int
	for i, key := range keys {
		if n.slots.Has(slots.Of([]byte(key))) {
			own = append(own, key)
			places = append(places, i)
		}
	}
	found, err := content.Read(n.server, db, own)
	for i, v := range found {
		if v.Err != nil && isPassing(v.Err) {
			return v.Err
		}
		values[places[i]] = v
	}
	return err
}
