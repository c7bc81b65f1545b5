package replcmd

import (
	"bytes"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/contract/effect"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/wire"
)

const syncFlags = command.Admin | command.NoScript | command.NoMulti | command.NoAsyncLoading

// Sync is the table of SYNC, PSYNC and REPLCONF, which let an external Redis or tool replicate from this node, whatever
// its role. Such a replica is not a member of the cluster, and no write waits for it.
var Sync = []commands.Entry[Env]{
	commands.Server("sync", 1, syncFlags, "1.0.0", Env.legacySync, "Starts replication with a full sync.").
		WithComplexity("O(N) for N keys").As(effect.OwnProtocol),
	commands.Server("psync replicationid offset", -3, syncFlags, "2.8.0", Env.psync,
		"Resumes replication at an offset, or starts with a full sync.").WithComplexity("O(N) for N keys").
		As(effect.OwnProtocol),
	commands.Server("replconf", -1, commands.AdminAnyTime|command.AllowBusy, "3.0.0", Env.replconf,
		"Configures a replication link.").As(effect.OwnProtocol),
}

func (e Env) legacySync(w *wire.Writer, _ [][]byte) { e.becomeReplica(w, "", 0, true) }

func (e Env) psync(w *wire.Writer, args [][]byte) {
	at, ok := commands.ParseInt(w, args[2])
	if !ok {
		return
	}
	if id := string(args[1]); id != "?" {
		e.becomeReplica(w, id, at-1, false)
		return
	}
	e.becomeReplica(w, "", 0, false)
}

// becomeReplica turns the connection into a replication link once the earlier replies have been sent.
func (e Env) becomeReplica(w *wire.Writer, id string, has int64, legacy bool) {
	if e.Backend.Loading() || e.Backend.Removed() {
		w.Error("NOMASTERLINK Can't SYNC while this node does not have the cluster's data")
		return
	}
	if why := e.Backend.Withdrawn(); why != nil {
		w.Error("NOMASTERLINK Can't SYNC: " + why.Error())
		return
	}
	e.Client.BecomeReplica(id, has, legacy)
	e.Session.Quit = true
}

// replconf records a replica's options. ACK and GETACK have no reply.
func (e Env) replconf(w *wire.Writer, args [][]byte) {
	if len(args)%2 == 0 {
		w.Error(command.ErrSyntax)
		return
	}
	o := &e.Session.AsReplica
	for i := 1; i < len(args); i += 2 {
		value := args[i+1]
		switch name := strings.ToLower(string(args[i])); name {
		case "listening-port", "rdb-only":
			n, ok := command.ParseInt(value)
			if !ok || n < 0 || n > commands.PortMax {
				w.Error(command.ErrNotInteger)
				return
			}
			if name == "rdb-only" {
				o.RDBOnly = n == 1
			} else {
				o.Port = n
			}
		case "ip-address":
			if len(value) > hostBytesMax {
				w.Error("ERR REPLCONF ip-address provided by replica instance is too long")
				return
			}
			o.Host = string(value)
		case "capa":
			o.EOF = o.EOF || command.IsWord(value, "eof")
			o.PSync2 = o.PSync2 || command.IsWord(value, "psync2")
		case "rdb-filter-only":
			o.RDBNoData, o.RDBFunctions = true, false
			for what := range bytes.FieldsSeq(value) {
				if !command.IsWord(what, "functions") {
					w.Error("ERR Unsupported rdb-filter-only option: " + commands.Clip(what))
					return
				}
				o.RDBFunctions = true
			}
		case "redoubt-stream": // Unlike a capa, an option that the master lacks gets an error.
			if !command.IsWord(value, "exact") {
				w.Error("ERR Unsupported redoubt-stream option: " + commands.Clip(value))
				return
			}
			o.Exact = true
		case "ack", "getack":
			return
		default:
			w.Error("ERR Unrecognized REPLCONF option: " + commands.Clip(args[i]))
			return
		}
	}
	w.Simple("OK")
}

const hostBytesMax = 255
