package admincmd

import (
	"context"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/imports"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// importFrom is REDOUBT IMPORT host port [AUTH password] [AUTH2 user password] [TLS] [REPLACE] [SKIP-UNSUPPORTED]
// [DRY-RUN], and REDOUBT IMPORT ABORT or ACCEPT-LOSS.
func (e Env) importFrom(w *wire.Writer, args [][]byte) {
	if len(args) == 3 && command.IsWord(args[2], "abort") {
		e.Imports.End(e.Session.Ctx, w, true)
		return
	}
	if len(args) == 3 && command.IsWord(args[2], "accept-loss") {
		e.Imports.EndWithLoss(e.Session.Ctx, w)
		return
	}
	if len(args) < 4 {
		w.Error(command.ErrSyntax)
		return
	}
	port, ok := imports.ParsePort(w, args[3])
	if !ok {
		return
	}
	from := imports.Source{Host: string(args[2]), Port: port}
	replace := false
	run := e.Imports.Start
	for args = args[4:]; len(args) > 0; {
		switch {
		case command.IsWord(args[0], "auth") && len(args) > 1:
			from.Password, args = string(args[1]), args[2:]
		case command.IsWord(args[0], "auth2") && len(args) > 2:
			from.User, from.Password, args = string(args[1]), string(args[2]), args[3:]
		case command.IsWord(args[0], "tls"):
			from.TLS, args = true, args[1:]
		case command.IsWord(args[0], "replace"):
			replace, args = true, args[1:]
		case command.IsWord(args[0], "skip-unsupported"):
			from.SkipUnsupported, args = true, args[1:]
		case command.IsWord(args[0], "dry-run"):
			run, args = e.Imports.Check, args[1:]
		default:
			w.Error(command.ErrSyntax)
			return
		}
	}
	ctx, cancel := context.WithTimeout(e.Session.Ctx, commands.AdminTimeout)
	defer cancel()
	run(ctx, w, from, replace)
}
