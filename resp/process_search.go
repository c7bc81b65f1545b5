package resp

import (
	"context"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/caller"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/resp/internal/features/searches"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
)

// askAllShards answers a command that covers all shards.
func (c *conn) askAllShards(spec *command.Spec, args [][]byte) {
	c.flushBeforeBlocking()
	reads, start := spec.Is(command.ReadOnly), time.Now()
	if !c.awaitUnpause(spec, reads) {
		c.Quit = true
		return
	}
	shards, refusal := c.srv.backend, ""
	counts, count := command.CountsWords([]byte(spec.Name)), int64(0)
	ctx := callnotes.NewContext(c.Ctx, c.w.Notes())
	err := c.srv.users.ConfirmSender(c.Ctx, &c.Session)
	if err == nil && !reads { // A read is checked again when it runs.
		refusal = c.srv.users.ConfirmCommand(&c.Session, spec, args)
	}
	switch {
	case refusal != "":
	case err != nil: // The leaders of the shards would answer, however far this node lags.
		refusal = c.srv.roles.WithCause(role.ErrNoLeader)
		if c.srv.users.CameTooLate(&c.Session) {
			refusal = err.Error()
		}
	case counts:
		count, refusal = shards.ChangeDictionary(ctx, c.DB, c.argsForLog(spec, args))
	case reads:
		refusal = c.searches.AwaitShares(c.Ctx, c.asCaller(), func(ctx context.Context) ([]command.SearchShare, string) {
			return shards.SearchShards(ctx, args)
		})
		defer c.searches.DropShares()
	default:
		refusal = shards.ChangeIndexes(ctx, c.DB, c.argsForLog(spec, args))
	}
	if reads && refusal == "" { // The shares are confirmed, so any state of this node can merge them.
		c.add(batch.Read, spec, args)
		c.endReads(1, start, false, nil)
		return
	}
	mark := c.w.Len()
	c.w.BeginCall()
	switch {
	case refusal != "":
		c.w.Error(refusal)
	case counts:
		c.w.Int(count)
	default:
		c.w.Simple("OK")
	}
	c.w.EndCall()
	c.recordOne(spec, args, time.Since(start))
	c.dropMuted(mark)
}

// asCaller describes the client to the shards. Each has users of its own, so they get its permissions and not its name.
func (c *conn) asCaller() caller.Caller {
	who := caller.Caller{DB: c.DB, Restricted: c.Rights != nil, Probe: c.sock.Presence}
	if who.Restricted {
		who.Readable = c.Rights.ReadPatterns()
	}
	return who
}

// ShareSearch runs this shard's part of another node's SearchShards. This node must lead, and have confirmed a read.
// After an error the call may be repeated.
func (s *Server) ShareSearch(ctx context.Context, args [][]byte) (_ command.SearchShare, refusal string, _ error) {
	spec := s.table.Lookup(args)
	if spec == nil || !spec.AllShards || !spec.Is(command.ReadOnly) || !spec.ArityOK(len(args)) {
		return command.SearchShare{}, "ERR the command is no search", nil
	}
	call := command.Call{Spec: spec, Args: args}
	if spec.Module != command.SearchModule { // Indexes are always in database 0.
		call.DB = max(caller.FromContext(ctx).DB, 0)
	}
	return searches.Share(ctx, s.backend, s.memory.LongReads, call)
}
