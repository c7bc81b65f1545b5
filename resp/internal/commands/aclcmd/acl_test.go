package aclcmd

import (
	"testing"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/resp/internal/commands/cmdtest"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
)

type noFeeds struct{ users.Backend }

func (noFeeds) FeedDenial(*acl.Permissions, *command.Call) acl.Denial {
	return acl.Denial{Reason: acl.Allowed}
}

// newEnv has only the default user. A proposal panics.
func newEnv(t *testing.T) Env {
	cfg, table := config.New(), cmdtest.Table(Commands)
	e := Env{Sharded: func() bool { return false }, Session: cmdtest.Session(t, 1), Config: cfg, Table: table, Now: cmdtest.Now}
	e.Users = users.New(users.Config{Backend: noFeeds{}, Settings: cfg, Table: table})
	e.Users.Logout(e.Session)
	return e
}

func TestQueries(t *testing.T) {
	cmdtest.Run(t, Commands, newEnv(t), `
		ACL WHOAMI => $7 default
		ACL USERS => *1 $7 default
		ACL GETUSER nobody => $-1
		ACL DRYRUN default acl list => +OK
		ACL DRYRUN default acl nothing => -ERR Command 'acl' not found
		ACL GENPASS 9 => $3 ...`)
}

func TestRefusedChangesNeverReachTheLog(t *testing.T) {
	cmdtest.Run(t, Commands, newEnv(t), `
		ACL SETUSER default off => -ERR this would remove the last administrator...
		ACL SETUSER app nonsense => -ERR Error in ACL SETUSER modifier 'nonsense'...
		ACL DELUSER default => -ERR The 'default' user cannot be removed
		ACL LOAD => -ERR This Redis instance is not configured to use an ACL file...`)
}
