package walker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
)

// Options say how to reach a source.
type Options struct {
	clusterclient.Options
	// SpareUser and SparePassword are used only if the source asks for a login and there is no other, because they may
	// be meant for another server.
	SpareUser, SparePassword string
	// AsNamed reads the server at the address, and looks for no other.
	AsNamed bool
	// Warn, if set, is told what may have been missed. A Source tells it each text once.
	Warn func(text string)
}

// Conn is a connection to one server.
type Conn struct {
	*respclient.Conn
	Addr string
	// Info has the fields of the latest INFO. If that is refused, it has the version, role and mode as far as HELLO
	// tells them.
	Info map[string]string
	// InfoRefusal is the server's refusal of INFO, or nil.
	InfoRefusal error
	// DB is the database that the methods of Conn have selected last.
	DB int
	// HiddenFrom is set by Databases if the user may neither list nor select the databases from that number on.
	HiddenFrom int

	listsDatabases bool // INFO has a Keyspace section
	needsLeader    bool // the user may not ask a follower of Redoubt for stale reads
	warn           func(text string)
}

// Dial connects to one server, and reads its INFO.
func Dial(ctx context.Context, addr string, o Options) (*Conn, error) {
	conn, err := clusterclient.Dial(ctx, addr, o.Options)
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: conn, Addr: addr, warn: o.Warn}
	if err := c.RefreshInfo(); err != nil {
		if !isRefusal(err) {
			err = o.DiagnoseNoReply(ctx, addr, err)
		}
		return nil, errors.Join(err, c.Close())
	}
	if c.IsRedoubt() && c.Info["role"] != "master" {
		// A follower without a leader may have the last copy of the keys, so the caller decides how current they must be.
		_, err := c.Ask("REDOUBT", "CONSISTENCY", "STALE") // The next command reports a broken connection.
		c.needsLeader = errcode.Is(err, errcode.NoPerm)
	}
	return c, nil
}

func (c *Conn) warnf(format string, a ...any) {
	if c.warn != nil {
		c.warn(fmt.Sprintf(format, a...))
	}
}

// Ask sends a command, and names it and the server in its error.
func (c *Conn) Ask(words ...string) (respclient.Value, error) {
	v, err := respclient.Check(c.Do(words...))
	if err != nil {
		return v, fmt.Errorf("%s at %s: %w", strings.Join(words[:min(len(words), 2)], " "), c.Addr, err)
	}
	return v, nil
}

func isRefusal(err error) bool { return errcode.Of(err) != "" }

// isUnavailable reports whether a server lacks a command, or does not let this user run it.
func isUnavailable(err error) bool { return errcode.Is(err, errcode.NoPerm, errcode.Err) }

// RefreshInfo reads INFO again.
func (c *Conn) RefreshInfo() error {
	v, err := c.Ask("INFO")
	c.Info, c.InfoRefusal, c.listsDatabases = respclient.ParseInfo(v.Str), nil, hasKeyspace(v.Str)
	if !isUnavailable(err) {
		return err
	}
	c.InfoRefusal = err
	if err := c.readHello(); err != nil {
		return c.InfoRefusal // A server at its limit of clients has sent an error, and closed the connection.
	}
	return nil
}

// readHello fills Info from HELLO, which needs no permission.
func (c *Conn) readHello() error {
	v, err := c.Ask("HELLO", "2")
	if err != nil && !isRefusal(err) {
		return err
	}
	hello := v.Fields()
	c.Info = map[string]string{"redis_version": hello["version"], "redis_mode": hello["mode"], "role": hello["role"]}
	if hello["role"] == "replica" {
		c.Info["role"] = "slave"
	}
	inCluster := hello["mode"] == "cluster"
	if hello["mode"] == "" {
		_, err := c.Ask("EXISTS", "a", "b") // The two names have different slots.
		inCluster = errcode.Is(err, errcode.CrossSlot)
	}
	if inCluster {
		c.Info["cluster_enabled"] = "1"
	}
	return nil
}

// Select chooses a database, unless DB says that it is chosen.
func (c *Conn) Select(db int) error {
	if c.DB == db {
		return nil
	}
	return c.reselect(db)
}

// reselect does not rely on DB, since the caller may have sent a SELECT of its own. A user who may not send one is in
// database 0.
func (c *Conn) reselect(db int) error {
	_, err := c.Ask("SELECT", strconv.Itoa(db))
	if err == nil || db == 0 && isUnavailable(err) {
		c.DB = db
		return nil
	}
	return err
}

// IsCluster reports whether the server has only the keys of some slots.
func (c *Conn) IsCluster() bool { return c.Info["cluster_enabled"] == "1" || c.mode() == "cluster" }

// IsSentinel reports whether the server monitors others, and has no keys.
func (c *Conn) IsSentinel() bool { return c.Info["sentinel_masters"] != "" || c.mode() == "sentinel" }

// IsRedoubt reports whether INFO is that of a node of Redoubt.
func (c *Conn) IsRedoubt() bool { return c.Info["redoubt_version"] != "" }

func (c *Conn) mode() string { return cmp.Or(c.Info["redis_mode"], c.Info["server_mode"]) }

// The errors of CheckServing.
var (
	ErrLoading     = errors.New("is loading its data")
	ErrNoMaster    = errors.New("is a replica that has lost its master")
	ErrNeedsLeader = errors.New("only a user with +redoubt|consistency can read its keys without one")
)

// CheckServing fails if the server has only part of its keys, or may have outdated ones. It goes by Info, and by
// whether the server takes a scan. For a node of Redoubt see Source.Leaderless.
func (c *Conn) CheckServing() error {
	_, err := c.Ask("SCAN", "0", "COUNT", "1")
	isReplica := c.Info["role"] == "slave" && !c.IsRedoubt()
	switch {
	case errcode.Is(err, errcode.Loading):
		return fmt.Errorf("%s %w: %w", c.Addr, ErrLoading, err)
	case errcode.Is(err, errcode.MasterDown) && c.needsLeader:
		return fmt.Errorf("%s has no leader, and %w", c.Addr, ErrNeedsLeader)
	case errcode.Is(err, errcode.MasterDown):
		return fmt.Errorf("%s %w: %w", c.Addr, ErrNoMaster, err)
	case err != nil:
		return err
	case isReplica && c.Info["master_link_status"] == "down":
		return fmt.Errorf("%s %w, %s", c.Addr, ErrNoMaster, c.MasterAddr())
	case isReplica && c.InfoRefusal != nil:
		c.warnf("%s is a replica, and without INFO it is not known whether it is in touch with its master", c.Addr)
	}
	return nil
}

// MasterAddr returns the address of a replica's master.
func (c *Conn) MasterAddr() string {
	return net.JoinHostPort(c.Info["master_host"], c.Info["master_port"])
}
