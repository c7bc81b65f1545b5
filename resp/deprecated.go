package resp

// This file keeps the names of release 0.1.0 for the programs that use them.

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"time"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/listen"
	"github.com/redoubtdb/redoubt/resp/rename"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/stats"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// Deprecated: Use [info.LatencyBounds].
const LatencyBounds = info.LatencyBounds

// Deprecated: Use [info.RedisVersion].
const RedisVersion = info.RedisVersion

// Deprecated: Use [wire.RESP2].
const RESP2 = wire.RESP2

// Deprecated: Use [wire.RESP3].
const RESP3 = wire.RESP3

// Deprecated: Use [wire.ErrProtocol].
var ErrProtocol = wire.ErrProtocol

// Deprecated: Use [wire.ErrQueryBufferLimit].
var ErrQueryBufferLimit = wire.ErrQueryBufferLimit

// Deprecated: Use [info.Clients].
type ClientFigures = info.Clients

// Deprecated: Use [info.CommandStats].
type CommandFigures = info.CommandStats

// Deprecated: Use [info.Stats].
type Figures = info.Stats

// Deprecated: Use [info.Import].
type ImportInfo = info.Import

// Deprecated: Use [info.Keyspace].
type KeyspaceInfo = info.Keyspace

// Deprecated: Use [info.Dataset].
type MemoryInfo = info.Dataset

// Deprecated: Use [info.Sample].
type Moment = info.Sample

// Deprecated: Use [info.Node].
type NodeInfo = info.Node

// Deprecated: Use [info.Dashboard].
type Picture = info.Dashboard

// Deprecated: Use [info.Scripts].
type ScriptFigures = info.Scripts

// Deprecated: Use [info.SlowCall].
type SlowCall = info.SlowCall

// Deprecated: Use [stats.KeyCounters].
type KeyCounters = stats.KeyCounters

// Deprecated: Use [listen.RefusingServer].
type Refusing = listen.RefusingServer

// Deprecated: Use [wire.Limits].
type Limits = wire.Limits

// Deprecated: Use [wire.ProtocolError].
type ProtocolError = wire.ProtocolError

// Deprecated: Use [wire.Reader].
type Reader = wire.Reader

// Deprecated: Use [wire.Writer].
type Writer = wire.Writer

// Deprecated: Use [replication.Export].
type Export = replication.Export

// Exports is what a node provides to Redis replicas.
//
// Deprecated: Use [Backend], in which OnEffects is OnPropagate.
type Exports interface {
	Export() (Export, error)
	OnEffects(listen func(index uint64, stream []byte))
}

// Deprecated: Use [wire.AppendDouble17g].
func AppendDouble17g(dst []byte, f float64) []byte { return wire.AppendDouble17g(dst, f) }

// Deprecated: Use [auth.ConfiguredUsers].
func ConfiguredUsers(cfg *config.Config, table *command.Table) (*acl.Users, error) {
	return auth.ConfiguredUsers(cfg, table)
}

// Deprecated: Use [wire.ErrorCode].
func ErrorCode(text string) string { return wire.ErrorCode(text) }

// Deprecated: Use [info.LatencyBound].
func LatencyBound(i int) time.Duration { return info.LatencyBound(i) }

// Deprecated: Use [wire.NewWriter].
func NewWriter() *Writer { return wire.NewWriter() }

// Deprecated: Use [command.ParseInt].
func ParseInt64(b []byte) (n int64, ok bool) { return command.ParseInt(b) }

// Deprecated: Use [listen.Refuse].
func Refuse(cfg *config.Config, t *tls.Config, log *slog.Logger, text string) (*Refusing, error) {
	return listen.Refuse(cfg, t, log, text)
}

// CheckRenames returns an error if a line of rename-command is invalid.
//
// Deprecated: Use [rename.Parse].
func CheckRenames(cfg *config.Config, table *command.Table) error {
	_, err := rename.Parse(cfg, table)
	return err
}

// DefaultLimits returns the defaults of release 0.1.0.
//
// Deprecated: Leave a field of [wire.Limits] zero to get its default.
func DefaultLimits() Limits {
	return Limits{
		InlineBytesMax:     64 << 10,
		BulkBytesMax:       512 << 20,
		QueryBufferMax:     1 << 30,
		MultibulkMax:       1 << 20,
		UnauthBulkBytesMax: 16 << 10,
		UnauthMultibulkMax: 10,
		UnauthBufferMax:    1 << 20,
	}
}

// NewReader returns a Reader of src. Limits that are not set are those of DefaultLimits.
//
// Deprecated: Use [wire.NewReader], which allows more arguments by default.
func NewReader(src io.Reader, limits *Limits) *Reader {
	var own Limits
	if limits != nil {
		own = *limits
	}
	if own.MultibulkMax <= 0 {
		own.MultibulkMax = DefaultLimits().MultibulkMax
	}
	return wire.NewReader(src, &own)
}

// Deprecated: Use [Server.Stats].
func (s *Server) Figures() Figures { return s.Stats() }

// Deprecated: Use [Server.Dashboard].
func (s *Server) Picture() Picture { return s.Dashboard() }

// Addrs returns the addresses on which the server listens.
//
// Deprecated: Pass listeners of your own to [Server.AddListeners], and ask them.
func (s *Server) Addrs() []net.Addr {
	s.life.mu.Lock()
	defer s.life.mu.Unlock()
	var addrs []net.Addr
	for _, l := range s.life.listeners {
		addrs = append(addrs, l.Addr())
	}
	return addrs
}
