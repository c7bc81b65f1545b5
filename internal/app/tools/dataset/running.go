package dataset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// An operation outlasts a failover, a restart or a move of slots by being tried again.
const (
	triesMax   = 20
	retryPause = time.Second
	// connectPatience ends the tries sooner if each of them waits for a frozen server.
	connectPatience = triesMax * retryPause
)

// running is a server, or the masters of all its shards.
type running struct {
	ui            *terminal.UI
	info          Info
	filter        Filter
	requireLeader bool
	allowStale    bool
	addrs         []string // the named node, and then those that it was chosen from
	access        walker.Options
	source        *walker.Source
	nodes         []*node // nil while the masters have to be looked for
	gaveUpWaiting bool    // for a leader
}

// node is a master.
type node struct {
	walker.Node
	conn   *walker.Conn
	server content.Server
}

func newRunning(ui *terminal.UI, name string, a *clusterclient.Admin, o Options) *running {
	r := &running{ui: ui, info: Info{Name: name, Running: true}, filter: o.Filter, requireLeader: o.RequireLeader, addrs: a.Given()}
	r.allowStale = o.AllowStale
	r.access = walker.Options{Options: a.Options, Warn: r.warn}
	return r
}

func openRunning(ctx context.Context, ui *terminal.UI, url string, o Options) (*running, error) {
	e, err := clusterclient.ParseEndpoint(url)
	if err != nil {
		return nil, fmt.Errorf("it %w", err)
	}
	_, rest, _ := strings.Cut(url, "://")
	_, path, _ := strings.Cut(rest[strings.LastIndex(rest, "@")+1:], "/")
	if path != "" && path != "0" {
		return nil, errors.New("the URL must end with the port; --db chooses databases")
	}
	name := "redis://" + e.Addr
	if e.TLS = e.TLS || o.Access.TLS; e.TLS {
		name = "rediss://" + e.Addr
		e.Files, e.ServerName = o.Access.Files, o.Access.ServerName
	}
	if e.User != "" {
		e.Password = cmp.Or(e.Password, o.Access.Password)
	}
	e.Network = o.Access.Network
	a := &clusterclient.Admin{Addr: e.Addr, Options: e.Options, Warn: func(text string) { ui.Warnf("%s", text) }}
	a.SpareUser, a.SparePassword = o.Access.User, o.Access.Password
	a.Purpose.OneCluster = o.RequireLeader
	if err := a.ChooseAddr(); err != nil {
		return nil, fmt.Errorf("%s: %w", name, clusterclient.Explain(err, clusterclient.Importer))
	}
	r := newRunning(ui, name, a, o)
	r.access.SpareUser, r.access.SparePassword = o.Access.User, o.Access.Password
	if err := r.open(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", name, clusterclient.Explain(err, clusterclient.Importer))
	}
	return r, nil
}

// open waits for a source that answers but is not ready. One that does not answer more likely has a wrong address.
func (r *running) open(ctx context.Context) error {
	loop := retry.Loop{Patience: clusterclient.LeaderTimeout}
	err := loop.Run(ctx, func() (err error) {
		r.Close()
		r.source, err = walker.Open(ctx, r.addrs, r.access)
		switch {
		case errors.As(err, new(*net.OpError)):
			return retry.Final(err)
		case errors.As(err, new(clusterclient.LoginError)): // A look at the slots would be one more failed login.
			return err
		case !r.access.AsNamed && (err != nil || r.lacksSlotLeader(ctx)) && r.namesNodeWithSlots(ctx):
			return retry.NotYet(errors.Join(err, errSlotsWithoutLeader))
		}
		return err
	})
	switch {
	case errors.Is(err, errSlotsWithoutLeader):
		return r.openWithoutLeader(ctx)
	case errcode.Is(err, errcode.NoAuth):
		return clusterclient.ErrPassword
	}
	return err
}

func (r *running) Info() Info        { return r.info }
func (*running) Advance(int64) error { return nil }

func (r *running) Close() {
	r.nodes = nil
	if r.source != nil {
		r.source.Disconnect()
	}
}

func (r *running) warn(text string) {
	if !slices.Contains(r.info.Warnings, text) {
		r.info.Warnings = append(r.info.Warnings, text)
		r.ui.Warnf("%s", text)
	}
}

// discover looks for the masters again. They were found before, so a failure is likely to pass unless it is a refusal.
func (r *running) discover(ctx context.Context) error {
	err := r.source.Discover(ctx)
	if errcode.Of(err) == "" {
		return retry.NotYet(err)
	}
	return err
}

// connect finds the present masters.
func (r *running) connect(ctx context.Context) error {
	if err := r.discover(ctx); err != nil {
		return err
	}
	var nodes []*node
	for _, m := range r.source.Masters {
		c, err := r.source.Fresh(ctx, m.Addr)
		if err != nil {
			return err
		}
		if r.access.AsNamed && c.IsCluster() {
			_, _ = c.Do("READONLY") // A replica that refuses this redirects the reads, which then fail.
		}
		nodes = append(nodes, &node{m, c, content.OnConn(c.Conn)})
	}
	r.nodes = nodes
	return nil
}

// retry calls try until it succeeds or is refused for good, and looks for the masters again in between.
func (r *running) retry(ctx context.Context, try func() error) error {
	loop := retry.Loop{Tries: triesMax, Pause: retryPause, Idempotent: true, OnRetry: func(error) { r.Close() }}
	var lost time.Duration // in tries to connect, since the last success
	err := loop.Run(ctx, func() error {
		if r.nodes != nil {
			return try()
		}
		start := time.Now()
		err := r.connectToCurrent(ctx)
		if err == nil {
			lost = 0
			return try()
		}
		r.Close()
		lost += time.Since(start) + retryPause
		if lost > connectPatience && r.source.StandIns {
			return retry.Final(err)
		}
		if lost > clusterclient.LeaderTimeout {
			r.source.StandIns = true
		}
		return err
	})
	if err == nil || ctx.Err() != nil || errors.As(err, new(callerError)) {
		return err
	}
	return fmt.Errorf("%s: %w", r.info.Name, err)
}

func (r *running) Databases(ctx context.Context) (all []int, err error) {
	err = r.retry(ctx, func() error {
		for _, n := range r.nodes {
			chosen, err := r.databasesOf(n)
			if err != nil {
				return err
			}
			all = append(all, chosen...)
		}
		return nil
	})
	slices.Sort(all)
	return slices.Compact(all), err
}

func (r *running) databasesOf(n *node) ([]int, error) {
	if err := n.conn.RefreshInfo(); err != nil {
		return nil, err
	}
	all, err := n.conn.Databases()
	hidden, chosen := n.conn.HiddenFrom, r.filter.Databases
	if hidden > 0 && (len(chosen) == 0 || slices.Max(chosen) >= hidden) {
		gap := fmt.Sprintf("this user cannot see the databases of %s from %d on; allow +select, or choose others with --db", n.Addr, hidden)
		if !slices.Contains(r.info.Gaps, gap) {
			r.info.Gaps = append(r.info.Gaps, gap)
		}
	}
	return slices.DeleteFunc(all, func(db int) bool { return !r.filter.hasDatabase(db) }), err
}

// callerError wraps an error of the function that a scan calls.
type callerError struct{ error }

func (e callerError) Unwrap() error { return e.error }

func (r *running) Scan(ctx context.Context, db int, use func([]string) error) error {
	useChosen := func(keys []string) error {
		if err := use(r.filter.choose(keys)); err != nil {
			return retry.Final(callerError{err})
		}
		return nil
	}
	return r.onStableMasters(ctx, func() error {
		for _, n := range r.nodes {
			if err := n.conn.Scan(ctx, db, r.filter.onlyPattern(), useChosen); err != nil && !errcode.Is(err, errcode.NoDatabase) {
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
		began := r.source.Masters
		if err := r.checkSettled(ctx); err != nil {
			return err
		}
		if err := scan(); err != nil {
			return err
		}
		if err := r.discover(ctx); err != nil {
			return err
		}
		if !slices.Equal(began, r.source.Masters) {
			return retry.NotYet(errors.New("its masters or slots keep changing"))
		}
		return r.checkSettled(ctx)
	})
}

func (r *running) checkSettled(ctx context.Context) error {
	err := r.source.CheckSettled(ctx)
	if errors.Is(err, walker.ErrUnsettled) {
		return retry.NotYet(err)
	}
	return err
}

func (r *running) Read(ctx context.Context, db int, keys []string) ([]content.Value, error) {
	values := make([]content.Value, len(keys))
	return values, r.retry(ctx, func() error {
		for _, n := range r.nodes {
			if err := r.readAt(n, db, keys, values); err != nil && !errcode.Is(err, errcode.NoDatabase) {
				return err
			}
		}
		return nil
	})
}

// readAt fills in the values of those keys that are in a node's slots.
func (r *running) readAt(n *node, db int, keys []string, values []content.Value) error {
	var own []string
	var places []int
	for i, key := range keys {
		if n.Slots.Has(slots.Of([]byte(key))) {
			own = append(own, key)
			places = append(places, i)
		}
	}
	found, err := r.filter.read(n.server, db, own)
	for i, v := range found {
		if retry.MayPass(v.Err) {
			return v.Err
		}
		values[places[i]] = v
	}
	return err
}
