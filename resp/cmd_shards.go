package resp

import (
	"context"
	"encoding/json"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/internal/role"
)

// shardsCommand is REDOUBT SHARDS STATUS, USAGE, CLIENTS and ADMIN. Package slots defines their JSON.
func shardsCommand(c *conn, args [][]byte) {
	switch {
	case len(args) == 3 && command.IsWord(args[2], "status"):
		c.replyShardsStatus()
	case len(args) == 3 && command.IsWord(args[2], "usage"):
		c.replySlotUsage()
	case len(args) == 3 && command.IsWord(args[2], "clients"):
		c.replyBulk(json.Marshal(c.srv.router.SlotUse.Report()))
	case len(args) == 4 && command.IsWord(args[2], "admin"):
		var req slots.Request
		if err := json.Unmarshal(args[3], &req); err != nil {
			c.w.Error("ERR invalid request: " + err.Error())
			return
		}
		c.replyOK(c.changeShards(req))
	default:
		c.w.Error(command.ErrSyntax)
	}
}

func (c *conn) replyShardsStatus() {
	if st := c.shardsStatus(); st.Cluster == "" && c.srv.roles.SlotsUnknown() {
		c.w.Error(role.ErrLoading)
	} else {
		c.replyBulk(json.Marshal(st))
	}
}

func (c *conn) replySlotUsage() {
	if text := c.srv.roles.CheckLoading(); text != "" {
		c.w.Error(text)
		return
	}
	c.replyBulk(json.Marshal(append([]slots.Usage{}, c.srv.backend.SlotUsage(c.srv.roles.OwnedSlots())...)))
}

func (c *conn) shardsStatus() slots.Status {
	ctx, cancel := context.WithTimeout(c.Ctx, statusTimeout)
	defer cancel()
	return c.srv.backend.ShardsStatus(ctx)
}

// changeShards carries out a request, and returns its error reply or "".
func (c *conn) changeShards(req slots.Request) (errText string) {
	ctx, cancel := context.WithTimeout(c.Ctx, adminTimeout)
	defer cancel()
	switch transient, err := c.srv.backend.ShardsAdmin(ctx, req); {
	case err == nil:
		return ""
	case transient:
		return "TRYAGAIN " + err.Error()
	default:
		return "ERR " + err.Error()
	}
}
