package admincmd

import (
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// shards is REDOUBT SHARDS STATUS, USAGE, CLIENTS and ADMIN. Package slots defines their JSON.
func (e Env) shards(w *wire.Writer, args [][]byte) {
	switch {
	case len(args) == 3 && command.IsWord(args[2], "status"):
		e.replyShardsStatus(w)
	case len(args) == 3 && command.IsWord(args[2], "usage"):
		e.replySlotUsage(w)
	case len(args) == 3 && command.IsWord(args[2], "clients"):
		commands.ReplyJSON(w, e.Clients.SlotUse())
	case len(args) == 4 && command.IsWord(args[2], "admin"):
		var req slots.Request
		if err := json.Unmarshal(args[3], &req); err != nil {
			w.Error("ERR invalid request: " + err.Error())
			return
		}
		commands.ReplyOK(w, commands.ChangeShards(e.Session.Ctx, e.Backend, req))
	default:
		w.Error(command.ErrSyntax)
	}
}

func (e Env) replyShardsStatus(w *wire.Writer) {
	if st := commands.ShardsStatus(e.Session.Ctx, e.Backend); st.Cluster == "" && e.Roles.SlotsUnknown() {
		w.Error(role.ErrLoading)
	} else {
		commands.ReplyJSON(w, st)
	}
}

func (e Env) replySlotUsage(w *wire.Writer) {
	if text := e.Roles.CheckLoading(); text != "" {
		w.Error(text)
		return
	}
	commands.ReplyJSON(w, append([]slots.Usage{}, e.Backend.SlotUsage(e.Roles.OwnedSlots())...))
}
