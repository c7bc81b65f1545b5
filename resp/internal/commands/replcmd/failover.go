package replcmd

import (
	"context"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/info"
	"github.com/redoubtdb/redoubt/resp/internal/commands"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// failoverOptions are FAILOVER's arguments.
type failoverOptions struct {
	abort, force, hasTarget bool
	host                    string
	port                    int
	timeout                 time.Duration
}

// parseFailover reads the arguments by Redis 7.0's rules: each option once, ABORT alone.
func parseFailover(args [][]byte) (o failoverOptions, errText string) {
	if len(args) == 2 && command.IsWord(args[1], "abort") {
		return failoverOptions{abort: true}, ""
	}
	for i := 1; i < len(args); i++ {
		left := len(args) - 1 - i
		switch {
		case command.IsWord(args[i], "timeout") && left >= 1 && o.timeout == 0:
			ms, ok := command.ParseInt(args[i+1])
			if !ok {
				return o, command.ErrNotInteger
			}
			if ms <= 0 {
				return o, "ERR FAILOVER timeout must be greater than 0"
			}
			o.timeout = wire.Millis(ms)
			i++
		case command.IsWord(args[i], "to") && left >= 2 && !o.hasTarget:
			port, ok := command.ParseInt(args[i+2])
			if !ok {
				return o, command.ErrNotInteger
			}
			o.hasTarget, o.host, o.port = true, string(args[i+1]), int(port)
			i += 2
		case command.IsWord(args[i], "force") && !o.force:
			o.force = true
		default:
			return o, command.ErrSyntax
		}
	}
	return o, ""
}

func (e Env) failover(w *wire.Writer, args [][]byte) {
	o, errText := parseFailover(args)
	switch {
	case errText != "":
	case o.abort:
		errText = e.abortFailover()
	default:
		errText = e.failoverTo(o)
	}
	commands.ReplyOK(w, errText)
}

// AbortTimeout is how long FAILOVER ABORT waits for a leadership transfer that cannot be stopped at once.
const AbortTimeout = time.Second

func (e Env) abortFailover() (errText string) {
	ctx, cancel := context.WithTimeout(e.Session.Ctx, e.AbortTimeout)
	defer cancel()
	found, err := e.Failover.Abort(ctx)
	switch {
	case !found:
		return "ERR No failover in progress."
	case !e.Backend.Leading():
		return "ERR the failover could not be stopped: leadership has moved"
	case err != nil:
		return "ERR the failover has gone too far to be stopped at once; see master_failover_state"
	}
	return ""
}

// failoverTo validates the options in Redis's order and starts the failover.
func (e Env) failoverTo(o failoverOptions) (errText string) {
	if e.Failover.Busy() {
		return "ERR FAILOVER already in progress."
	}
	v := e.Roles.Role()
	if !v.Master {
		return e.Roles.WithCause("ERR FAILOVER is not valid when server is a replica.")
	}
	if len(v.Replicas) == 0 {
		return errNoReplicas
	}
	if e.Config.StandsIn() && v.Node.Voters+v.Node.NonVoters == 1 {
		return "ERR FAILOVER is not supported under the name redis-server: send REPLICAOF NO ONE to the replica"
	}
	if o.force && (o.timeout == 0 || !o.hasTarget) {
		return "ERR FAILOVER with force option requires both a timeout and target HOST and IP."
	}
	var target role.Target
	if o.hasTarget {
		ctx, cancel := context.WithTimeout(e.Session.Ctx, commands.AdminTimeout)
		defer cancel()
		target = e.Roles.FindTarget(ctx, o.host, o.port)
	}
	if errText := e.checkTarget(v.Replicas, target); errText != "" {
		return errText
	}
	if o.force {
		return "ERR FAILOVER with the FORCE option is not supported: it could lose acknowledged writes"
	}
	if e.Failover.TargetIsDown(e.Session.Ctx, target) {
		return "ERR FAILOVER target replica is not online."
	}
	if !e.Failover.Start(target, o.timeout) {
		return "ERR FAILOVER already in progress."
	}
	return ""
}

const errNoReplicas = "ERR FAILOVER requires connected replicas."

// checkTarget verifies that the target can lead or, if none is given, that some replica can. connected are the replicas
// that INFO lists.
func (e Env) checkTarget(connected []info.Replica, target role.Target) (errText string) {
	if target.IsAny() {
		return e.checkAnyTarget()
	}
	needsSnapshot := func(r info.Replica) bool {
		return !r.Online && net.JoinHostPort(r.Host, strconv.Itoa(r.Port)) == target.Addr
	}
	if slices.ContainsFunc(connected, needsSnapshot) {
		return "ERR FAILOVER target replica is not online. It has to catch up through a snapshot."
	}
	for _, r := range e.Failover.Backend.Replicas() {
		if !target.Is(r.ID, r.RespAddr) {
			continue
		}
		if why := e.Failover.Obstacle(r); why != "" {
			return "ERR FAILOVER target replica " + why + "."
		}
		return ""
	}
	return "ERR FAILOVER target HOST and PORT is not a replica."
}

func (e Env) checkAnyTarget() (errText string) {
	errText = errNoReplicas
	for _, r := range e.Failover.Backend.Replicas() {
		why := e.Failover.Obstacle(r)
		if why == "" {
			return ""
		}
		errText += " Node " + r.ID + " " + why + "."
	}
	return errText
}
