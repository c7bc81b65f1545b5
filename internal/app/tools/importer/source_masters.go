package importer

import (
	"context"
	"errors"
	"fmt"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
)

// sourceError wraps a failure at the source that may be temporary, as during a failover. A relay tries again after such
// an error.
type sourceError struct{ error }

func (e sourceError) Unwrap() error { return e.error }

func asSourceError(err error) error {
	if err == nil {
		return nil
	}
	return sourceError{err}
}

// sourceMasters has the list of a source's masters, and connections to them. It wraps walker.Source, and adds two
// things: it refuses a server that cannot be imported, such as a Sentinel, and it wraps failures in sourceError, so
// that a relay tries again.
type sourceMasters struct {
	*liveSource
	*walker.Source
	// aliasHints, if set, returns names that may be aliases of search indexes, for a server that cannot list those.
	aliasHints func() []string
	// hidesAliases says that the server has refused to list the aliases of an index.
	hidesAliases bool
}

// openMasters connects to the source, and finds its masters if it is a Redis Cluster. For a single Redis, the server at
// the given address counts as the only master, even if it is a replica.
func (im *importer) openMasters(ctx context.Context, s *liveSource) (*sourceMasters, error) {
	warn := func(text string) { im.ui.Warnf("%s", text) }
	found, err := walker.Open(ctx, []string{s.addr()}, walker.Options{Options: s.opts, Warn: warn})
	if err != nil {
		return nil, sourceError{explainSource(err)}
	}
	m := &sourceMasters{liveSource: s, Source: found}
	if _, err := m.conn(ctx, s.addr()); err != nil {
		m.Disconnect()
		return nil, err
	}
	return m, nil
}

// conn returns the connection to the server at addr, which is kept for later calls. If a command on that connection
// fails, the caller must call m.Disconnect, which closes all kept connections. Otherwise later calls would return the
// same connection, although it may be broken.
func (m *sourceMasters) conn(ctx context.Context, addr string) (*sourceConn, error) {
	return asSourceConn(m.Conn(ctx, addr))
}

// fresh returns the connection to the server at addr, as the method conn does. It also makes sure that the connection's
// field Info, which holds the server's INFO, is up to date.
func (m *sourceMasters) fresh(ctx context.Context, addr string) (*sourceConn, error) {
	return asSourceConn(m.Fresh(ctx, addr))
}

func asSourceConn(c *walker.Conn, err error) (*sourceConn, error) {
	if err == nil {
		err = checkImportable(c)
	}
	if err != nil {
		return nil, sourceError{explainSource(err)}
	}
	return &sourceConn{c}, nil
}

// findWritable updates m.Masters to the servers that take writes now. For a Redis Cluster it discovers the masters
// again. If a single Redis is a replica or does not answer, findWritable starts from the source's address, and looks
// for the master at the top of its chain of replicas.
func (m *sourceMasters) findWritable(ctx context.Context) error {
	if m.Cluster {
		return asSourceError(explainSource(m.Discover(ctx)))
	}
	if c, err := m.fresh(ctx, m.Masters[0].Addr); err == nil && c.Info["role"] == "master" {
		return nil
	}
	m.Disconnect()
	c, err := m.master(ctx)
	if err != nil {
		return sourceError{err}
	}
	m.Masters[0].Addr = c.Addr
	return c.Close()
}

func (m *sourceMasters) checkSettled(ctx context.Context) error {
	return asSourceError(m.CheckSettled(ctx))
}

// checkScannable fails if a scan of the masters would not find all keys. A replica that has lost its master passes
// only with --lose-recent-writes: its keys may be outdated, but they may also be the last copy. What the masters do not
// show to a scan is recorded as a loss.
func (im *importer) checkScannable(ctx context.Context, source *sourceMasters) error {
	for _, m := range source.Masters {
		c, err := source.fresh(ctx, m.Addr)
		if err != nil {
			return err
		}
		if err = c.CheckServing(); errors.Is(err, walker.ErrNoMaster) && errcode.Of(err) == "" {
			err = im.loseLatest(err.Error()+", so its keys may be outdated", "import from its master")
		}
		if err != nil {
			return err
		}
		if err := c.eachDatabase(func() error { return c.CheckScannable(ctx, c.DB) }); err != nil {
			return err
		}
		if c.HiddenFrom > 0 {
			im.noteLoss("the databases of %s from %d on are not copied, because this user may neither list nor select them",
				c.Addr, c.HiddenFrom)
		}
		im.noteDumpLosses(c)
	}
	return source.checkSettled(ctx)
}

var errLibraryConflict = errors.New("the masters have different versions of a function library")

// libraries returns the source code of the function libraries of all masters, by name.
func (m *sourceMasters) libraries(ctx context.Context) (map[string]string, error) {
	all := map[string]string{}
	for _, master := range m.Masters {
		c, err := m.conn(ctx, master.Addr)
		if err != nil {
			return nil, err
		}
		v, err := c.Ask("FUNCTION", "LIST", "WITHCODE")
		if err != nil {
			return nil, sourceError{err}
		}
		for _, lib := range v.Elems {
			fields := lib.Fields()
			name, code := fields["library_name"], fields["library_code"]
			if other, seen := all[name]; seen && other != code {
				return nil, sourceError{fmt.Errorf("%w, %.100q", errLibraryConflict, name)}
			}
			all[name] = code
		}
	}
	return all, nil
}
