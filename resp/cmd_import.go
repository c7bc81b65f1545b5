package resp

import (
	"context"
	"errors"
	"net"
	"strconv"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Imports copies the data of an external Redis. During an import the leader presents itself as that server's replica.
type Imports interface {
	// Importing reports whether an import is in progress, so that clients must not write. It must be cheap.
	Importing() bool
	// ImportInfo describes the current import, if there is one. Only the leader knows the state of the link.
	ImportInfo() (info.Import, bool)
	// ImportedBytes counts the bytes received from sources since the process started.
	ImportedBytes() int64
	// StartImport starts an import on the leader. It fails if the source is unsuitable, or if the cluster has data and
	// replace is not set.
	StartImport(ctx context.Context, from ImportSource, replace bool) error
	// EndImport ends the import. The data received so far are kept unless abandon is set.
	EndImport(ctx context.Context, abandon bool) error
	// SourcePromoted reports that a Redis Sentinel has failed the source over to this address.
	SourcePromoted(host string, port int)
}

// ImportSource is where the data come from.
type ImportSource struct {
	Host           string
	Port           int
	User, Password string
	TLS            bool
	// SkipUnsupported skips keys of unsupported types.
	SkipUnsupported bool
}

const errImportElsewhere = "ERR the cluster is importing from a Redis server; send this to the leader at "

// startImport starts to import from an external Redis, and replies.
func (c *conn) startImport(ctx context.Context, from ImportSource, replace bool) {
	b := c.srv.backend
	if im, ok := b.ImportInfo(); ok && im.Host == from.Host && im.Port == from.Port {
		c.w.Simple("OK Already connected to specified master")
		return
	}
	if !b.Leading() {
		c.w.Error("ERR " + net.JoinHostPort(from.Host, strconv.Itoa(from.Port)) + " is not a member of this cluster. To import from a Redis server, send this to the leader at " + b.LeaderAddr())
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(c.srv.ctx, cancel)() // A silent source must not delay shutdown.
	err := b.StartImport(ctx, from, replace)
	code := "ERR"
	if coded := (interface{ Code() string })(nil); errors.As(err, &coded) {
		code = coded.Code()
	}
	c.replyDone(code+" the import was not started: ", err)
}

// endImport handles REPLICAOF NO ONE during an import. It returns false, without a reply, if there is no import.
func (c *conn) endImport() bool {
	b := c.srv.backend
	if !b.Importing() {
		return false
	}
	if !b.Leading() {
		c.w.Error(errImportElsewhere + b.LeaderAddr())
		return true
	}
	ctx, cancel := context.WithTimeout(c.Ctx, adminTimeout)
	defer cancel()
	c.replyDone("ERR could not end the import: ", b.EndImport(ctx, false))
	return true
}

// importCommand is REDOUBT IMPORT host port [AUTH password] [AUTH2 user password] [TLS] [REPLACE] [SKIP-UNSUPPORTED],
// and REDOUBT IMPORT ABORT.
func importCommand(c *conn, args [][]byte) {
	ctx, cancel := context.WithTimeout(c.Ctx, adminTimeout)
	defer cancel()
	if len(args) == 3 && command.IsWord(args[2], "abort") {
		c.replyDone("ERR could not end the import: ", c.srv.backend.EndImport(ctx, true))
		return
	}
	if len(args) < 4 {
		c.w.Error(command.ErrSyntax)
		return
	}
	port, ok := c.parseMasterPort(args[3])
	if !ok {
		return
	}
	from := ImportSource{Host: string(args[2]), Port: port}
	replace := false
	for args = args[4:]; len(args) > 0; {
		switch {
		case command.IsWord(args[0], "auth") && len(args) > 1:
			from.Password, args = string(args[1]), args[2:]
		case command.IsWord(args[0], "auth2") && len(args) > 2:
			from.User, from.Password, args = string(args[1]), string(args[2]), args[3:]
		case command.IsWord(args[0], "tls"):
			from.TLS, args = true, args[1:]
		case command.IsWord(args[0], "replace"):
			replace, args = true, args[1:]
		case command.IsWord(args[0], "skip-unsupported"):
			from.SkipUnsupported, args = true, args[1:]
		default:
			c.w.Error(command.ErrSyntax)
			return
		}
	}
	c.startImport(ctx, from, replace)
}
