package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/app/node/aclsync"
	"github.com/redoubtdb/redoubt/internal/base/files/atomicfile"
	"github.com/redoubtdb/redoubt/internal/base/files/dirfd"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
)

// takeRole makes the node a replica or a master as its settings say, whatever it was in an earlier run.
func (b *standIn) takeRole(ctx context.Context) error {
	host, port := b.s.cfg.Master()
	switch {
	case host == "" && b.Following():
		im := b.Machine.Import()
		b.s.log.Warn("this server was a replica in an earlier run, and is a master because it is started without replicaof",
			"was_replica_of", masterAddr(im.Host, im.Port))
		return b.unfollow(ctx, true)
	case host == "":
		return nil
	case !b.Alone():
		return errors.New(`replicaof: other nodes have joined this one, so run it with "redoubt server"`)
	}
	err := b.follow(ctx, host, port, false)
	if errors.Is(err, cluster.ErrHoldsData) {
		if err = b.saveOwnData(); err == nil {
			err = b.follow(ctx, host, port, true)
		}
	}
	if err != nil {
		return fmt.Errorf("replicaof %s: %w", masterAddr(host, port), err)
	}
	return nil
}

// saveOwnData writes the data to a file beside their directory, because no master is known to have them.
func (b *standIn) saveOwnData() error {
	path := b.s.dataPath() + time.Now().UTC().Format("-20060102-150405.000") + ".rdb"
	if err := atomicfile.Write(path, func(f *os.File) error { return b.Node.WriteBackup(f) }); err != nil {
		return fmt.Errorf("save the data of an earlier run: %w", err)
	}
	b.s.log.Warn("the master's data replace those of an earlier run, which are saved in " + path +
		": redoubt import loads that file, and you can delete it otherwise")
	return nil
}

// dataPath returns the data directory in a form that also holds in another working directory.
func (s *server) dataPath() string {
	if path, err := dirfd.Abs(s.cfg.String("dir")); err == nil {
		return path
	}
	return s.cfg.String("dir")
}

func (s *server) warnOfInheritance(what string) {
	s.log.Warn(what + "; for a new server, stop this one and delete " + terminal.ShellQuote(s.dataPath()))
}

// adoptDatabases makes the setting databases tell the number that the first run has fixed.
func (s *server) adoptDatabases() error {
	has, wanted := s.node.Machine().Databases(), s.cfg.Int("databases")
	if int64(has) == wanted {
		return nil
	}
	s.warnOfInheritance(fmt.Sprintf("this server keeps the %d databases of an earlier run, instead of %d", has, wanted))
	return s.cfg.Derive("databases", strconv.Itoa(has))
}

// appliedUsers has the users of the log, which the RESP server learns only once it serves clients.
type appliedUsers struct {
	*resp.Server
	machine *fsm.Machine
}

func (a appliedUsers) Users() *acl.Users { return a.machine.AppliedUsers() }

// settleUsers applies an edit of the configured users, and speaks up if an earlier run has left others than the
// settings give.
func (s *server) settleUsers(ctx context.Context) error {
	applied := appliedUsers{s.resp, s.node.Machine()}
	switch err := s.syncers.users.Sync(ctx, applied); {
	case errors.Is(err, aclsync.ErrNotSeeded): // The settings are in effect as they are.
		return nil
	case err != nil:
		return fmt.Errorf("apply the edit of the configured users: %w", err)
	}
	s.program.single.backend.usersSynced.Store(true)
	switch kept := s.syncers.users.Differing(applied.Users()); {
	case slices.Contains(kept, acl.DefaultName):
		s.warnOfInheritance("this server keeps the users and passwords of an earlier run")
	case len(kept) > 0:
		s.warnOfInheritance("this server keeps these users as an earlier run has left them: " + strings.Join(kept, ", "))
	}
	return nil
}
