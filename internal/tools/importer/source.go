package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/clusterclient"
)

// liveSource is a running Redis to import from.
type liveSource struct {
	host, port       string
	opts             clusterclient.Options
	sentinelPassword string
}

const (
	sourceForm = "redis://[[user]:password@]host[:port], or rediss:// for TLS"
	// SourcePasswordEnv keeps the source's password out of the process list and needs no percent-encoding.
	SourcePasswordEnv = "REDOUBT_SOURCE_PASSWORD"
	// SentinelPasswordEnv is for Sentinels that have another password than the source.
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

// sourceConn is a connection to an external Redis, with its most recent INFO.
type sourceConn struct {
	*respclient.Conn
	addr string
	info map[string]string
	db   int
}

func (s *liveSource) dial(ctx context.Context, addr string) (*sourceConn, error) {
	conn, err := clusterclient.Dial(ctx, addr, s.opts)
	if err != nil {
		return nil, explainSourceLogin(clusterclient.Explain(err, clusterclient.Importer))
	}
	c := &sourceConn{Conn: conn, addr: addr}
	if err := c.refreshInfo(); err != nil {
		err = clusterclient.Explain(s.opts.DiagnoseNoReply(ctx, addr, err), clusterclient.Importer)
		return nil, errors.Join(explainSourceLogin(err), c.Close())
	}
	return c, nil
}

// explainSourceLogin says whose password is wanted, if the source has refused this process or the cluster's leader. The
// leader passes the source's reply on as text.
func explainSourceLogin(err error) error {
	for _, reply := range []string{"NOAUTH", "WRONGPASS", "invalid password"} {
		if err != nil && strings.Contains(err.Error(), reply) {
			return fmt.Errorf("the source wants its password (%s): the source's password goes into its address, as in "+
				"redis://:PASSWORD@HOST, or into %s", err.Error(), SourcePasswordEnv)
		}
	}
	return err
}

// refreshInfo reads INFO again.
func (c *sourceConn) refreshInfo() error {
	v, err := c.ask("INFO")
	c.info = respclient.ParseInfo(v.Str)
	if err == nil && c.info["redoubt_version"] != "" {
		err = fmt.Errorf("%s %w", c.addr, errIsRedoubt)
	}
	return err
}

var errIsRedoubt = errors.New("is a node of a Redoubt cluster; only a Redis can be imported")

func (c *sourceConn) ask(words ...string) (respclient.Value, error) {
	v, err := c.Do(words...)
	if err == nil {
		err = clusterclient.ReplyError(v)
	}
	if err != nil {
		return v, fmt.Errorf("%s at %s: %w", strings.Join(words[:min(len(words), 2)], " "), c.addr, err)
	}
	return v, nil
}

func (c *sourceConn) selectDB(db int) (err error) {
	if c.db != db {
		c.db = db
		_, err = c.ask("SELECT", strconv.Itoa(db))
	}
	return err
}

func (c *sourceConn) isCluster() bool { return c.info["cluster_enabled"] == "1" }

func (c *sourceConn) set(name, value string) error {
	_, err := c.ask("CONFIG", "SET", name, value)
	return err
}

// setting returns the value of a setting, or "" if CONFIG GET fails.
func (c *sourceConn) setting(name string) string {
	if v, err := c.ask("CONFIG", "GET", name); err == nil && len(v.Elems) == 2 {
		return v.Elems[1].Str
	}
	return ""
}

// offset returns the replication offset.
func (c *sourceConn) offset() int64 {
	n, _ := strconv.ParseInt(c.info["master_repl_offset"], 10, 64)
	return n
}

// major returns the major version.
func (c *sourceConn) major() int {
	text, _, _ := strings.Cut(c.info["redis_version"], ".")
	n, _ := strconv.Atoi(text)
	return n
}

// replicationID identifies the server's replication stream. Before Redis 4 the run id served that purpose.
func (c *sourceConn) replicationID() string { return cmp.Or(c.info["master_replid"], c.info["run_id"]) }

// master connects to the Redis that takes the writes: the source itself or the top of its replication chain.
func (s *liveSource) master(ctx context.Context) (*sourceConn, error) {
	c, linkDown, err := s.topOfChain(ctx)
	if err == nil && linkDown != nil {
		return nil, errors.Join(linkDown, c.Close())
	}
	return c, err
}

// topOfChain follows the source's masters, also across a replication link that is down. linkDown names the first.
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
		case c.info["role"] != "slave":
			return c, linkDown, nil
		case seen[c.info["run_id"]]:
			err = fmt.Errorf("%s and its master are replicas of each other", addr)
		case c.info["master_link_status"] != "up" && linkDown == nil:
			linkDown = fmt.Errorf("%s is a replica that has lost its master, %s:%s", addr, c.info["master_host"], c.info["master_port"])
		}
		seen[c.info["run_id"]] = true
		addr = net.JoinHostPort(c.info["master_host"], c.info["master_port"])
		if err = errors.Join(err, c.Close()); err != nil {
			return nil, nil, err
		}
	}
}

// checkNotCutOver refuses a Redis that was already cut over. It may now replicate from the cluster, and importing it
// would erase the data on both sides. A source that is unreachable from here passes.
func (s *liveSource) checkNotCutOver(ctx context.Context) error {
	c, _, err := s.topOfChain(ctx) // The links go down for a moment when the chain begins to follow the cluster.
	if errors.Is(err, errIsRedoubt) {
		return err
	}
	if err != nil {
		return nil //nolint:nilerr // The cluster may still reach it, and reports an error if not.
	}
	defer c.Close()
	return c.checkNotCutOver()
}

var errTakenOver = errors.New("a cluster has taken over")

func (c *sourceConn) checkNotCutOver() error {
	if c.setting("min-replicas-to-write") == noWrites {
		return fmt.Errorf("%w from %s, so its data is outdated; to import it anyway, set its min-replicas-to-write to 0", errTakenOver, c.addr)
	}
	return nil
}

// databases returns the numbers of the source's non-empty databases in ascending order.
func (c *sourceConn) databases() (dbs []int) {
	for name := range c.info {
		if db, err := strconv.Atoi(strings.TrimPrefix(name, "db")); err == nil && strings.HasPrefix(name, "db") {
			dbs = append(dbs, db)
		}
	}
	slices.Sort(dbs)
	return dbs
}
