package clientcmd

import (
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/features/tracking"
	"github.com/redoubtdb/redoubt/resp/wire"
)

func (e Env) parseTracking(args [][]byte) (o tracking.Options, errText string) {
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
			target, ok := e.find(id) // Invalidations cannot go to a client of another node.
			if !ok {
				return o, "ERR The client ID you want redirect to does not exist"
			}
			o.Redirect = target.Conn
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

func (e Env) tracking(w *wire.Writer, args [][]byte) {
	o, errText := e.parseTracking(args[3:])
	if errText != "" {
		w.Error(errText)
		return
	}
	on, ok := commands.ParseOnOff(w, args[2])
	if !ok {
		return
	}
	if !on {
		e.Events.EndTracking(e.Session)
		w.Simple("OK")
		return
	}
	if errText := o.Check(e.Session.Tracking); errText != "" {
		w.Error(errText)
		return
	}
	if o.Bcast && e.Session.Sentinel() { // BCAST would reveal key names.
		w.Error("ERR BCAST is not supported on the Sentinel port")
		return
	}
	first := e.Session.Tracking == nil
	e.Session.Tracking = e.Events.Tracker.Enable(e.Conn, e.Writer, &o)
	e.Events.Subscribe()
	if first && e.Session.Executing {
		// The rest of the transaction has already run, and its reads were not tracked.
		e.Events.Tracker.InvalidateAll(e.Session.Tracking)
	}
	w.Simple("OK")
}

func (e Env) trackingInfo(w *wire.Writer, _ [][]byte) {
	flags, redirect, prefixes := e.Events.Tracker.Info(e.Session.Tracking, e.Session.Caching)
	w.Map(3)
	w.BulkString("flags")
	w.BulkSet(flags)
	w.BulkString("redirect")
	w.Int(e.shownID(redirect))
	w.BulkString("prefixes")
	w.BulkStrings(prefixes)
}

func (e Env) caching(w *wire.Writer, args [][]byte) {
	client := e.Session.Tracking
	yes, no := command.IsWord(args[2], "yes"), command.IsWord(args[2], "no")
	switch {
	case client == nil:
		w.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT " +
			"mode enabled")
	case yes && !client.OptIn:
		w.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case no && !client.OptOut:
		w.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	case !yes && !no:
		w.Error(command.ErrSyntax)
	default:
		e.Session.Caching = true
		w.Simple("OK")
	}
}

func (e Env) getRedir(w *wire.Writer, _ [][]byte) {
	if e.Session.Tracking == nil {
		w.Int(-1)
		return
	}
	w.Int(e.shownID(e.Session.Tracking.RedirectID()))
}
