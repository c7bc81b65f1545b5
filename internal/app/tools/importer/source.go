package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

// liveSource is a running Redis to import from.
type liveSource struct {
	host, port       string
	opts             clusterclient.Options
	sentinelPassword string
}

const (
	sourceForm = "redis://[[user]:password@]host[:port], or rediss:// for TLS"
	// SourcePasswordEnv names the environment variable for the source's password. Unlike a password in the URL, one
	// given there does not show in the list of processes, and needs no percent-encoding.
	SourcePasswordEnv = "REDOUBT_SOURCE_PASSWORD"
	// SentinelPasswordEnv names the environment variable for the Sentinels' password, if that differs from the
	// source's.
	SentinelPasswordEnv = "REDOUBT_SOURCE_SENTINEL_PASSWORD"
)

func parseSource(text string) (*liveSource, error) {
	if !strings.Contains(text, "://") {
		text = "redis://" + text
	}
	u, err := url.Parse(text)
	// Do not wrap err, which would contain the password.
	if err != nil || u.Fragment != "" || u.RawQuery != "" || strings.Contains(u.Path, "@") {
		return nil, errors.New("the source must be " + sourceForm + ". In a password, encode # ? / and % as %23 %3F %2F %25, or use the environment variable " + SourcePasswordEnv)
	}
	if u.Scheme != "redis" && u.Scheme != "rediss" || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" {
		return nil, errors.New("the source must be " + sourceForm + "; all of its databases are imported")
	}
	s := &liveSource{host: u.Hostname(), port: cmp.Or(u.Port(), "6379")}
	s.opts.Password, _ = u.User.Password()
	if s.opts.Password, err = clusterclient.Password(s.opts.Password, SourcePasswordEnv); err != nil {
		return nil, err
	}
	if s.sentinelPassword, err = clusterclient.Password("", SentinelPasswordEnv); err != nil {
		return nil, err
	}
	s.opts.User = u.User.Username()
	s.opts.TLS = u.Scheme == "rediss"
	return s, nil
}

func (s *liveSource) addr() string { return net.JoinHostPort(s.host, s.port) }

// sourceConn is a connection to an external Redis.
type sourceConn struct{ *walker.Conn }

func (s *liveSource) dial(ctx context.Context, addr string) (*sourceConn, error) {
	conn, err := walker.Dial(ctx, addr, walker.Options{Options: s.opts})
	if err != nil {
		return nil, explainSource(err)
	}
	if err := checkImportable(conn); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return &sourceConn{conn}, nil
}

var (
	errIsRedoubt  = errors.New("is a node of a Redoubt cluster; only a Redis can be imported")
	errIsSentinel = errors.New("is a Sentinel")
)

// checkImportable fails for a server that package walker can connect to, but that cannot be the source of an import: a
// Redoubt node, a Sentinel, or a Redis that refuses INFO.
func checkImportable(c *walker.Conn) error {
	switch {
	case c.IsRedoubt():
		return fmt.Errorf("%s %w", c.Addr, errIsRedoubt)
	case c.IsSentinel():
		master, err := c.MonitoredMaster()
		if err != nil {
			return fmt.Errorf("the source %w: %w", errIsSentinel, err)
		}
		return fmt.Errorf("%s %w; import from its master, %s", c.Addr, errIsSentinel, master)
	}
	return c.InfoRefusal // INFO has the offsets and the version, on which a correct copy depends.
}

func explainSource(err error) error {
	return explainSourceLogin(clusterclient.Explain(err, clusterclient.Importer))
}

// explainSourceLogin rewrites an error by which the source has refused a login, and returns any other error unchanged.
// An import involves two passwords, the source's and the cluster's. So the new text says that the source's is wanted,
// and where to give it.
//
// The refused login may be that of this process. It may also be that of the cluster's leader, which connects to the
// source in a live import. In that case err comes from the leader, and quotes the source's reply.
func explainSourceLogin(err error) error {
	if !errcode.Is(err, errcode.LoginRefused) {
		return err
	}
	return fmt.Errorf("the source wants its password (%s): the source's password goes into its address, as in "+
		"redis://:PASSWORD@HOST, or into %s", err.Error(), SourcePasswordEnv)
}

// isReply reports whether err is an error reply, as opposed to nil or a failure of the connection.
func isReply(err error) bool { return errcode.Of(err) != "" }

// refusesReplicas reports whether the source refuses PSYNC, so that an import would be a scan. Redis 7.0 and later
// reject the malformed offset instead of dumping their data.
func (s *liveSource) refusesReplicas(ctx context.Context) bool {
	c, err := s.dial(ctx, s.addr())
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Ask("PSYNC", "?", "none")
	return errcode.Is(err, errcode.UnknownCommand, errcode.NoPerm)
}

// refreshInfo reads INFO again.
func (c *sourceConn) refreshInfo() error {
	if err := c.RefreshInfo(); err != nil {
		return err
	}
	return checkImportable(c.Conn)
}

func (c *sourceConn) set(name, value string) error {
	_, err := c.Ask("CONFIG", "SET", name, value)
	return err
}

// setting returns the value of a setting, or "" if CONFIG GET fails.
func (c *sourceConn) setting(name string) string {
	if v, err := c.Ask("CONFIG", "GET", name); err == nil && len(v.Elems) == 2 {
		return v.Elems[1].Str
	}
	return ""
}

// offset returns how far the server's replication stream had got when c.Info was last read.
func (c *sourceConn) offset() int64 {
	n, _ := strconv.ParseInt(c.Info["master_repl_offset"], 10, 64)
	return n
}

// major returns the major version.
func (c *sourceConn) major() int {
	text, _, _ := strings.Cut(c.Info["redis_version"], ".")
	n, _ := strconv.Atoi(text)
	return n
}

// replicationID identifies the server's replication stream. Before Redis 4 the run id served that purpose.
func (c *sourceConn) replicationID() string { return psync.StreamID(c.Info) }

// master connects to the Redis that takes the writes. That is the source itself or, if the source is a replica, the
// master at the top of its chain of replicas. The method fails if a replica on the way has lost the link to its master.
func (s *liveSource) master(ctx context.Context) (*sourceConn, error) {
	c, linkDown, err := s.topOfChain(ctx)
	if err == nil && linkDown != nil {
		return nil, errors.Join(linkDown, c.Close())
	}
	return c, err
}

// topOfChain connects to the source. If the source is a replica, topOfChain goes on to that replica's master, and so
// on, and returns the first server that is no replica. It goes on even if a replica has lost the link to its master.
// The result linkDown then describes the first such link.
func (s *liveSource) topOfChain(ctx context.Context) (top *sourceConn, linkDown, err error) {
	seen := map[string]bool{}
	for addr := s.addr(); ; {
		c, err := s.dial(ctx, addr)
		switch {
		case errors.Is(err, errIsRedoubt) && len(seen) > 0:
			return nil, nil, fmt.Errorf("%s is a replica of a Redoubt cluster: %w", s.addr(), err)
		case err != nil && len(seen) > 0:
			return nil, nil, cmp.Or(linkDown, fmt.Errorf("%s is a replica, and its master cannot be reached from here: %w", s.addr(), err))
		case err != nil:
			return nil, nil, err
		case c.Info["role"] != "slave":
			return c, linkDown, nil
		case seen[c.Info["run_id"]]:
			err = fmt.Errorf("%s and its master are replicas of each other", addr)
		case c.Info["master_link_status"] != "up" && linkDown == nil:
			linkDown = fmt.Errorf("%s %w, %s", addr, walker.ErrNoMaster, c.MasterAddr())
		}
		seen[c.Info["run_id"]] = true
		addr = c.MasterAddr()
		if err = errors.Join(err, c.Close()); err != nil {
			return nil, nil, err
		}
	}
}

// checkNotCutOver refuses a source from which a cluster has already taken over in an earlier cut-over. Such a source
// has outdated data. Worse, Sentinels may since have made it a replica of the cluster. A new import begins by emptying
// the cluster, and the replica would repeat that deletion, so the data would be gone on both sides. If this process
// cannot reach the source, the check passes.
func (s *liveSource) checkNotCutOver(ctx context.Context) error {
	// Ignore whether topOfChain has found a replication link down, and check the server at the top all the same. After
	// a cut-over, the source's servers lose their links for a moment, while Sentinels make them replicas of the
	// cluster. If a lost link ended the check, such a source would pass at just that moment.
	c, _, err := s.topOfChain(ctx)
	if errors.Is(err, errIsRedoubt) {
		return err
	}
	if err != nil {
		return nil // The leader may still reach the source, and reports an error if it cannot.
	}
	defer c.Close()
	return c.checkNotCutOver()
}

var errTakenOver = errors.New("a cluster has taken over")

func (c *sourceConn) checkNotCutOver() error {
	if c.setting("min-replicas-to-write") == noWrites {
		return fmt.Errorf("%w from %s, so its data is outdated; to import it anyway, set its min-replicas-to-write to 0", errTakenOver, c.Addr)
	}
	return nil
}
