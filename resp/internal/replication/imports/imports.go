// Package imports starts and ends the import from an external Redis, for REPLICAOF and REDOUBT IMPORT alike. The
// backend does the copying.
package imports

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Source is where the data come from.
type Source struct {
	Host           string
	Port           int
	User, Password string
	TLS            bool
	// SkipUnsupported skips keys of unsupported types.
	SkipUnsupported bool
}

// Backend is the part of resp.Backend that imports need.
type Backend interface {
	Leading() bool
	LeaderAddr() string
	ImportInfo() (info.Import, bool)
	StartImport(ctx context.Context, from Source, replace bool) error
	EndImport(ctx context.Context, abandon bool) error
	CheckImport(ctx context.Context, from Source, replace bool) error
	EndImportWithLoss(ctx context.Context) error
}

// Control starts and ends imports. Its methods write one reply.
type Control struct {
	Backend Backend
	// Roles gives the address at which the client reaches a member.
	Roles   interface{ ClientAddr(announced string) string }
	Serving context.Context // ends when the server closes
	// StandIn is set only for REPLICAOF, which makes a node that stands in for Redis a lasting replica.
	StandIn replication.StandIn
}

// standIn returns the backend if the command is to work as in Redis, and otherwise nil.
func (c Control) standIn() replication.StandIn {
	if c.StandIn != nil && c.StandIn.Alone() {
		return c.StandIn
	}
	return nil
}

// StandsIn reports whether Start makes the node a replica, as in Redis.
func (c Control) StandsIn() bool { return c.standIn() != nil }

// Start starts to import from an external Redis.
func (c Control) Start(ctx context.Context, w *wire.Writer, from Source, replace bool) {
	b := c.Backend
	if im, ok := b.ImportInfo(); ok && im.Host == from.Host && im.Port == from.Port {
		w.Simple("OK Already connected to specified master")
		return
	}
	if standIn := c.standIn(); standIn != nil {
		commands.ReplyDone(w, "ERR could not become a replica: ", standIn.Follow(ctx, from.Host, from.Port))
		return
	}
	if !b.Leading() {
		w.Error("ERR " + net.JoinHostPort(from.Host, strconv.Itoa(from.Port)) +
			" is not a member of this cluster. To import from a Redis server, send this to the leader at " +
			c.Roles.ClientAddr(b.LeaderAddr()))
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.Serving, cancel)() // A silent source must not delay shutdown.
	err := b.StartImport(ctx, from, replace)
	code := "ERR"
	if coded := (interface{ Code() string })(nil); errors.As(err, &coded) {
		code = coded.Code()
	}
	commands.ReplyDone(w, code+" the import was not started: ", err)
}

// End ends the import. The data received so far are kept unless abandon is set.
func (c Control) End(ctx context.Context, w *wire.Writer, abandon bool) {
	ctx, cancel := context.WithTimeout(ctx, commands.AdminTimeout)
	defer cancel()
	if standIn := c.standIn(); standIn != nil && standIn.Following() {
		commands.ReplyDone(w, "ERR could not become a master: ", standIn.Unfollow(ctx))
		return
	}
	commands.ReplyDone(w, "ERR could not end the import: ", c.Backend.EndImport(ctx, abandon))
}

// Check replies whether Start would be refused.
func (c Control) Check(ctx context.Context, w *wire.Writer, from Source, replace bool) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.Serving, cancel)()
	commands.ReplyDone(w, "ERR the import would not start: ", c.Backend.CheckImport(ctx, from, replace))
}

// EndWithLoss ends the import and keeps the data, even if they are known to be incomplete.
func (c Control) EndWithLoss(ctx context.Context, w *wire.Writer) {
	ctx, cancel := context.WithTimeout(ctx, commands.AdminTimeout)
	defer cancel()
	commands.ReplyDone(w, "ERR could not end the import: ", c.Backend.EndImportWithLoss(ctx))
}

// ParsePort parses a master's port. If it returns false, it has replied with an error.
func ParsePort(w *wire.Writer, arg []byte) (int, bool) {
	port, ok := command.ParseInt(arg)
	if ok = ok && port >= 0 && port <= commands.PortMax; !ok {
		w.Error("ERR Invalid master port")
	}
	return int(port), ok
}
