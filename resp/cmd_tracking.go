package resp

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/tracking"
)

func (c *conn) parseTracking(args [][]byte) (o tracking.Options, errText string) {
	for i := 0; i < len(args); i++ {
		switch more := i+1 < len(args); {
		case command.IsWord(args[i], "redirect") && more:
			i++
			if o.Redirect != nil {
				return o, "ERR A client can only redirect to a single other client"
			}
			id, ok := command.ParseInt(args[i])
			if !ok {
				return o, command.ErrNotInteger
			}
			target := c.srv.conn(id)
			if target == nil {
				return o, "ERR The client ID you want redirect to does not exist"
			}
			o.Redirect = target
		case command.IsWord(args[i], "bcast"):
			o.Bcast = true
		case command.IsWord(args[i], "optin"):
			o.OptIn = true
		case command.IsWord(args[i], "optout"):
			o.OptOut = true
		case command.IsWord(args[i], "noloop"):
			o.NoLoop = true
		case command.IsWord(args[i], "prefix") && more:
			i++
			o.Prefixes = append(o.Prefixes, string(args[i]))
		default:
			return o, command.ErrSyntax
		}
	}
	return o, ""
}

func clientTracking(c *conn, args [][]byte) {
	o, errText := c.parseTracking(args[3:])
	if errText != "" {
		c.w.Error(errText)
		return
	}
	on, ok := c.onOff(args[2])
	if !ok {
		return
	}
	if !on {
		c.endTracking()
		c.w.Simple("OK")
		return
	}
	if errText := o.Check(c.Tracking); errText != "" {
		c.w.Error(errText)
		return
	}
	if o.Bcast && c.Sentinel { // BCAST would reveal key names.
		c.w.Error("ERR BCAST is not supported on the Sentinel port")
		return
	}
	first := c.Tracking == nil
	c.Tracking = c.srv.events.Tracker.Enable(c, c.w, &o)
	c.srv.events.Subscribe()
	if first && c.Executing {
		// The rest of the transaction has already run, and its reads were not tracked.
		c.srv.events.Tracker.InvalidateAll(c.Tracking)
	}
	c.w.Simple("OK")
}

// endTracking is CLIENT TRACKING OFF.
func (c *conn) endTracking() { c.srv.events.EndTracking(&c.Session) }

func clientTrackingInfo(c *conn, _ [][]byte) {
	flags, redirect, prefixes := c.srv.events.Tracker.Info(c.Tracking, c.Caching)
	c.w.Map(3)
	c.w.BulkString("flags")
	c.w.BulkSet(flags)
	c.w.BulkString("redirect")
	c.w.Int(redirect)
	c.w.BulkString("prefixes")
	c.w.BulkStrings(prefixes)
}

func clientCaching(c *conn, args [][]byte) {
	client := c.Tracking
	yes, no := command.IsWord(args[2], "yes"), command.IsWord(args[2], "no")
	switch {
	case client == nil:
		c.w.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case yes && !client.OptIn:
		c.w.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case no && !client.OptOut:
		c.w.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	case !yes && !no:
		c.w.Error(command.ErrSyntax)
	default:
		c.Caching = true
		c.w.Simple("OK")
	}
}

func clientGetRedir(c *conn, _ [][]byte) {
	if c.Tracking == nil {
		c.w.Int(-1)
		return
	}
	c.w.Int(c.Tracking.RedirectID())
}

// endCaching resets CLIENT CACHING after the command or transaction that it applied to.
func (c *conn) endCaching(spec *command.Spec) {
	if !c.Caching || c.Txn.Open || spec != nil && spec.Parent != nil && spec.Parent.Name == "client" {
		return
	}
	c.flush()
	c.Caching = false
}
