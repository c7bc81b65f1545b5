package resp

import (
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/commands/aclcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/admincmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/backupcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/clientcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/clustercmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/commandcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/configcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/conncmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/debugcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/infocmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/linkcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/migratecmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/peercmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/pubsubcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/replcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/sentinelcmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/servercmd"
	"github.com/redoubtdb/redoubt/resp/internal/commands/statscmd"
	"github.com/redoubtdb/redoubt/resp/internal/observe/callstats"
	"github.com/redoubtdb/redoubt/resp/internal/replication/failover"
	"github.com/redoubtdb/redoubt/resp/internal/replication/imports"
	"github.com/redoubtdb/redoubt/resp/internal/replication/members"
	"github.com/redoubtdb/redoubt/resp/replication"
	"github.com/redoubtdb/redoubt/resp/sentinel"
)

// families binds each family's table to the function that fills its Env from a connection. A new family is added here,
// and nowhere else in this package. The order is that of COMMAND's reply.
func families() [][]commands.Entry[*conn] {
	return [][]commands.Entry[*conn]{
		commands.Bind(conncmd.Commands, connEnv),
		slices.Clone(transactionCommands),
		commands.Bind(admincmd.Commands, adminEnv),
		commands.Bind(backupcmd.Commands, backupEnv),
		commands.Bind(linkcmd.Commands, linkEnv),
		commands.Bind(peercmd.Commands, peerEnv),
		commands.Bind(replcmd.Commands, replEnv),
		commands.Bind(replcmd.Sync, replEnv),
		commands.Bind(migratecmd.Commands, migrateEnv),
		commands.Bind(infocmd.Commands, infoEnv),
		commands.Bind(clientcmd.Commands, clientEnv),
		commands.Bind(commandcmd.Commands, commandEnv),
		commands.Bind(configcmd.Commands, configEnv),
		commands.Bind(servercmd.Commands, serverEnv),
		commands.Bind(infocmd.Memory, infoEnv),
		commands.Bind(statscmd.SlowLog, statsEnv),
		commands.Bind(statscmd.Latency, statsEnv),
		commands.Bind(debugcmd.Commands, debugEnv),
		commands.Bind(servercmd.Lolwut, serverEnv),
		commands.Bind(pubsubcmd.Commands, pubsubEnv),
		commands.Bind(aclcmd.Commands, aclEnv),
		commands.Bind(clustercmd.Commands, clusterEnv),
		commands.Bind(sentinelcmd.Commands, sentinelEnv),
		commands.Bind(statscmd.CommandLog, statsEnv),
		commands.Bind(statscmd.HotKeys, statsEnv),
	}
}

// handler executes a command that the server answers itself.
type handler = commands.Handler[*conn]

// handlers has the commands that this package executes. It does not change once a server has started.
var handlers = map[*command.Spec]handler{}

// BuildTable builds the table of all commands. fsmCommands adds those of the state machine, and is given the server's
// subcommands of shared containers such as MEMORY. BuildTable must be called once, before any server starts.
func BuildTable(fsmCommands func(t *command.Table, more ...*command.Spec)) *command.Table {
	t, own := commands.Build(fsmCommands, families()...)
	maps.Copy(handlers, own)
	for name, run := range scriptHandlers {
		if spec := t.Get(name); spec != nil {
			handlers[spec] = run
		}
	}
	return t
}

// familyState is what families keep between commands.
type familyState struct {
	failover  *failover.Coordinator
	saves     *servercmd.Saves
	reporter  infocmd.Reporter
	sentinels *sentinelcmd.Watcher
}

// init needs the server's other components.
func (f *familyState) init(s *Server, peers *sentinel.Peers) {
	*f = familyState{
		failover: &failover.Coordinator{
			Backend: s.backend, Roles: s.roles, Config: s.cfg, Log: s.log, Serving: s.ctx, Go: s.background,
		},
		saves: servercmd.NewSaves(s.backend, s.log, s.life.started),
		sentinels: &sentinelcmd.Watcher{
			Node: s.backend, Roles: s.roles, Events: s.events, Peers: peers, Config: s.cfg, Log: s.log,
		},
	}
	f.reporter = infocmd.Reporter{
		Backend: s.backend, Roles: s.roles, Clients: serverView{s}, Saves: f.saves, Failover: f.failover,
		Config: s.cfg, Counters: s.stats, SlowLog: &s.calls.Logs[callstats.SlowLog], Events: s.events,
		Backlog: s.backlog, RunID: replication.NewID(), Started: s.life.started, Now: s.now, Modules: s.table.Modules(),
		ACLLog: &s.users.Log, HTTPDropped: s.life.http.Dropped,
	}
	f.reporter.Recent.Writes = s.calls.Writes
}

func (s *Server) otherMembers() members.Others { return members.Of(s.backend) }

func aclEnv(c *conn) aclcmd.Env {
	s := c.srv
	return aclcmd.Env{
		Sharded: s.backend.Sharded,
		Session: &c.Session, Client: connView{c}, Users: s.users, Config: s.cfg, Table: s.table, Log: s.log,
		Now: s.now, Serving: s.ctx,
	}
}

func adminEnv(c *conn) admincmd.Env {
	s := c.srv
	return admincmd.Env{
		Session: &c.Session, Backend: s.backend, Roles: s.roles, Reads: s.reads, Clients: serverView{s},
		Imports: imports.Control{Backend: s.backend, Roles: c.roles(), Serving: s.ctx}, Table: s.table,
	}
}

func peerEnv(c *conn) peercmd.Env {
	return peercmd.Env{
		Session: &c.Session, Verifier: c.srv.backend, FailLogin: c.failProof, RunForNode: c.runForNode,
		Challenge: &c.sock.Challenge,
	}
}

func backupEnv(c *conn) backupcmd.Env {
	s := c.srv
	return backupcmd.Env{Session: &c.Session, Client: connView{c}, Backend: s.backend}
}

func clientEnv(c *conn) clientcmd.Env {
	s := c.srv
	return clientcmd.Env{
		Client: clientOf(c), Owner: connView{c}, Clients: serverView{s}, Backend: s.backend, Users: s.users,
		Events: s.events, Pauses: &s.pauses, Now: s.now, IDs: s.life.ids, Members: s.otherMembers(),
	}
}

func clusterEnv(c *conn) clustercmd.Env {
	s := c.srv
	return clustercmd.Env{
		Session: &c.Session, Client: connView{c}, Reads: s.reads, Backend: s.backend, Roles: c.roles(),
		Failover: s.failover, Table: s.table, SlotStats: s.calls.SlotStats.Load(), SlotUse: &s.router.SlotUse,
		Now: s.now,
	}
}

func commandEnv(c *conn) commandcmd.Env { return commandcmd.Env{Table: c.srv.table} }

func configEnv(c *conn) configcmd.Env {
	s := c.srv
	return configcmd.Env{
		Session: &c.Session, Config: s.cfg, Log: s.log, Backend: s.backend, Stats: serverView{s},
		Keyspace: &s.events.Keyspace, Users: s.users, Client: connView{c},
		Keeper: s.backend,
	}
}

func connEnv(c *conn) conncmd.Env {
	s := c.srv
	return conncmd.Env{
		Session: &c.Session, Client: connView{c}, Users: s.users, Events: s.events, Backend: s.backend, Roles: c.roles(),
		Config: s.cfg,
	}
}

func debugEnv(c *conn) debugcmd.Env {
	s := c.srv
	return debugcmd.Env{
		Session: &c.Session, Backend: s.backend, Table: s.table, Log: s.log, Now: s.now, Serving: s.ctx,
	}
}

func infoEnv(c *conn) infocmd.Env {
	return infocmd.Env{Session: &c.Session, Reporter: &c.srv.reporter, PortRoles: c.shownRoles()}
}

func migrateEnv(c *conn) migratecmd.Env {
	s := c.srv
	return migratecmd.Env{
		Session: &c.Session, Client: connView{c}, Backend: s.backend, Router: s.router, Table: s.table,
		Pauses: &s.pauses,
	}
}

func pubsubEnv(c *conn) pubsubcmd.Env {
	s := c.srv
	return pubsubcmd.Env{
		Session: &c.Session, Client: connView{c}, Events: s.events, Backend: s.backend, Members: s.otherMembers(),
	}
}

func replEnv(c *conn) replcmd.Env {
	s := c.srv
	return replcmd.Env{
		Session: &c.Session, Client: connView{c}, Backend: s.backend, Roles: c.shownRoles(), Failover: s.failover,
		Imports: imports.Control{Backend: s.backend, Roles: c.roles(), StandIn: s.standIn, Serving: s.ctx},
		Config:  s.cfg, AbortTimeout: s.timeouts.abortFailover, Members: s.otherMembers(),
	}
}

func sentinelEnv(c *conn) sentinelcmd.Env {
	s := c.srv
	return sentinelcmd.Env{
		Backend: s.backend, Roles: c.roles(), Failover: s.failover, Info: infoEnv(c), Peers: s.sentinels.Peers,
		Session: &c.Session, Config: s.cfg, Log: s.log, Members: s.otherMembers(),
	}
}

func serverEnv(c *conn) servercmd.Env {
	s := c.srv
	return servercmd.Env{
		Session: &c.Session, Client: c, Events: s.events, Backend: s.backend, Saves: s.saves, Log: s.log,
		Serving: s.ctx, Modules: s.table.Modules(),
	}
}

func statsEnv(c *conn) statscmd.Env {
	s := c.srv
	return statscmd.Env{Calls: s.calls, Counters: s.stats, Config: s.cfg, Roles: c.roles(), Now: s.now}
}
