package commands

import (
	"context"
	"strconv"
	"time"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// These limit the wait for a change of the cluster, and for the status of its nodes.
const (
	AdminTimeout  = 15 * time.Second
	StatusTimeout = 2 * time.Second
)

// Shards is the part of resp.Shards that reaches the other shards.
type Shards interface {
	ShardsStatus(ctx context.Context) slots.Status
	ShardsAdmin(ctx context.Context, req slots.Request) (transient bool, err error)
}

// ShardsStatus asks the leaders of all shards.
func ShardsStatus(ctx context.Context, b Shards) slots.Status {
	ctx, cancel := context.WithTimeout(ctx, StatusTimeout)
	defer cancel()
	return b.ShardsStatus(ctx)
}

// ChangeShards carries out a request, and returns its error reply or "".
func ChangeShards(ctx context.Context, b Shards, req slots.Request) (errText string) {
	ctx, cancel := context.WithTimeout(ctx, AdminTimeout)
	defer cancel()
	switch transient, err := b.ShardsAdmin(ctx, req); {
	case err == nil:
		return ""
	case transient:
		return "TRYAGAIN " + err.Error()
	default:
		return "ERR " + err.Error()
	}
}

// Viewer executes reads on the applied state; see resp.Backend.
type Viewer interface {
	View(calls []command.Call, o command.ReadOptions, r command.Reply) bool
}

// Peek runs a read command on the local state, without confirmation and without touching keys. ok is false if the
// command is unknown, fails or replies with null.
func Peek(state Viewer, t *command.Table, db int, now time.Time, args ...[]byte) (text string, ok bool) {
	spec := t.Lookup(args)
	if spec == nil || !spec.InFSM() {
		return "", false
	}
	r := wire.NewCapture()
	call := command.Call{Spec: spec, Args: args, DB: db}
	state.View([]command.Call{call}, command.ReadOptions{Clock: now.UnixMilli(), NoTouch: true}, r)
	if len(r.Strings) > 0 {
		return string(r.Strings[0]), true
	}
	if r.Nil || r.Err != "" {
		return r.Err, false
	}
	return strconv.FormatInt(r.Integer, 10), true
}
