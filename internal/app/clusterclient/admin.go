package clusterclient

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm/slots"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Timeouts and retry limits of the tools.
const (
	ReplyTimeout  = 20 * time.Second // longer than the 15 s that a node allows an operation
	LeaderTimeout = 10 * time.Second // wait for a leader
	quickTimeout  = 3 * time.Second
	PollInterval  = 100 * time.Millisecond
)

// OpDiscard is the operation of REDOUBT ADMIN that deletes former data which the node that gets it has kept. Its
// arguments are their paths.
const OpDiscard = "discard"

// OpAbandon is the operation of REDOUBT ADMIN with which the node that gets it gives up the cluster whose id is the
// first argument. An empty node stops waiting for that cluster. A member of it needs the id of a later generation as
// the second argument, and stops.
const OpAbandon = "abandon"

// OpLeaveUnused is the operation of REDOUBT ADMIN with which the node that gets it gives up a cluster of its own that
// has never had a write, and restarts empty. Its argument is the client address of a member of another cluster.
const OpLeaveUnused = "leave-unused"

// Admin operates a cluster through the node at Addr. It belongs to one goroutine.
type Admin struct {
	Addr    string
	Options Options
	// Purpose is for ChooseAddr. Warn tells the user of a doubt, and may be nil.
	Purpose Purpose
	Warn    func(text string)
	// Waits hears of the wait of ChooseAddr, which has no context. It may be nil.
	Waits *terminal.Waits
	// SpareUser and SparePassword are for ChooseAddr too. If Options has no password, they go to a server that asks for
	// a login, and to no other.
	SpareUser, SparePassword string

	reached bool     // the cluster has answered before
	shard   string   // set by ForShard
	members []string // further addresses of the same Raft cluster; copies of the Admin share the array
	shards  knownShards
	given   []string // see Given
	// membersOf is the cluster that has listed the members, or "". One of them may have been recovered since.
	membersOf string
}

// Refusal is an error reply from a node, as opposed to a network failure.
type Refusal struct{ Text string }

// Error returns the reply without the "ERR" and "remote:" prefixes.
func (r *Refusal) Error() string {
	return strings.TrimSpace(strings.TrimPrefix(strings.TrimPrefix(r.Text, "ERR "), "remote: "))
}

// ErrorReply returns the reply as it was sent.
func (r *Refusal) ErrorReply() errcode.Reply { return errcode.Reply(r.Text) }

// isLoading reports whether a node has refused a command or a login because it is still loading its data.
func isLoading(err error) bool {
	return errcode.Is(err, errcode.Loading)
}

// PasswordEnv is the environment variable that keeps a password out of the process list and the shell's history.
const PasswordEnv = "REDOUBT_PASSWORD"

// Errors that callers check for.
var (
	ErrNoLeader = retry.NotYet(errors.New("the cluster has no leader"))
	ErrPassword = errors.New("the node asks for a password: give --password, or set the environment variable " + PasswordEnv)
)

// OpArchiveBase is the operation of REDOUBT ADMIN that has the leader upload a base. It does not wait for it.
const OpArchiveBase = "archive-base"

// Do sends one command to a node and returns its reply. An error reply is a *Refusal.
func (a *Admin) Do(ctx context.Context, addr string, words ...string) (respclient.Value, error) {
	return a.send(ctx, errcode.Redirect{Addr: addr}, words)
}

// DoFollowing is Do for a command with keys. It follows MOVED and ASK.
func (a *Admin) DoFollowing(ctx context.Context, addr string, words ...string) (v respclient.Value, err error) {
	err = retry.Follow(addr, func(to errcode.Redirect) (err error) {
		v, err = a.send(ctx, to, words)
		return err
	})
	return v, err
}

func (a *Admin) send(ctx context.Context, to errcode.Redirect, words []string) (v respclient.Value, err error) {
	addr := to.Addr
	c, err := Dial(ctx, addr, a.Options)
	if err != nil {
		return respclient.Value{}, fmt.Errorf("node at %s: %w", addr, err)
	}
	defer c.Close()
	defer closeOnCancel(ctx, c)()
	c.Timeout = ReplyTimeout
	if to.Asking {
		v, err = c.Do("ASKING")
	}
	if err == nil && !v.IsError() {
		v, err = c.Do(words...)
	}
	if err != nil {
		return v, fmt.Errorf("node at %s: %w", addr, a.Options.DiagnoseNoReply(ctx, addr, err))
	}
	return v, NodeError(v)
}

// NodeError turns a node's error reply into ErrPassword or a *Refusal, and returns nil for other replies.
func NodeError(v respclient.Value) error {
	switch {
	case !v.IsError() || errcode.OfValue(v).Is(errcode.NotRedoubt):
		return ReplyError(v)
	case errcode.OfValue(v).Is(errcode.NoAuth):
		return ErrPassword
	}
	return &Refusal{Text: v.Str}
}

// Status returns the cluster's status as seen by the node at addr. The options are those of REDOUBT STATUS.
func (a *Admin) Status(ctx context.Context, addr string, options ...string) (*cluster.ClusterStatus, error) {
	v, err := a.Inspect(ctx, addr, append([]string{"REDOUBT", "STATUS"}, options...)...)
	if err != nil {
		return nil, err
	}
	st := new(cluster.ClusterStatus)
	if err := json.Unmarshal([]byte(v.Str), st); err != nil {
		return nil, fmt.Errorf("node at %s: status: %w", addr, err)
	}
	if err := a.checkRelease(st); err != nil {
		return nil, err
	}
	if a.shard != "" && st.ClusterID != "" && slots.ShardID(st.ClusterID) != a.shard {
		return nil, retry.NotYet(fmt.Errorf("the node at %s no longer belongs to this shard", addr))
	}
	a.Options.TLSPorts.Learn(st)
	return st, nil
}

// QuickStatus gives up on a node's status after a few seconds. It is for callers that have other nodes to ask.
func (a *Admin) QuickStatus(ctx context.Context, addr string, options ...string) (*cluster.ClusterStatus, error) {
	return quickly(ctx, addr, func(ctx context.Context) (*cluster.ClusterStatus, error) { return a.Status(ctx, addr, options...) })
}

// QuickInspect likewise gives up on Inspect.
func (a *Admin) QuickInspect(ctx context.Context, addr string, words ...string) (respclient.Value, error) {
	return quickly(ctx, addr, func(ctx context.Context) (respclient.Value, error) { return a.Inspect(ctx, addr, words...) })
}

func quickly[T any](ctx context.Context, addr string, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithCancel(ctx) // A deadline would not end the wait for a reply.
	defer cancel()
	timer := time.AfterFunc(quickTimeout, cancel)
	answer, err := ask(ctx)
	if !timer.Stop() && err != nil {
		err = retry.NotYet(fmt.Errorf("the node at %s does not answer", addr))
	}
	return answer, err
}

// AwaitStatus polls until the cluster has a leader and accept returns true, or the timeout expires. It asks a.Addr
// first and then the members that it last saw, because that node may be down or have left the cluster.
func (a *Admin) AwaitStatus(ctx context.Context, timeout time.Duration, accept func(*cluster.ClusterStatus) bool) (*cluster.ClusterStatus, error) {
	return a.AwaitUnblocked(ctx, timeout, func(st *cluster.ClusterStatus) string {
		if accept(st) {
			return ""
		}
		return "the status does not show the change yet"
	})
}

// AwaitUnblocked is AwaitStatus with a function that says what is still missing, or returns "".
func (a *Admin) AwaitUnblocked(
	ctx context.Context, timeout time.Duration, blocker func(*cluster.ClusterStatus) string,
) (*cluster.ClusterStatus, error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addrs, status := a.Addrs(), a.Status
	if len(addrs) > 1 {
		status = a.QuickStatus
	}
	var before error // error of the previous round
	for {
		err := ErrNoLeader
		missing := ""
		var noMajority error // It says more than the error of a member that is down.
		for _, addr := range addrs {
			st, askErr := status(ctx, addr)
			if askErr != nil {
				// Our own timeout says nothing about the node, so keep the earlier error.
				err = askErr
				if hasExpired(ctx) && before != nil {
					err = before
				}
				continue
			}
			if addr != a.Addr && a.membersOf != "" && st.ClusterID != a.membersOf {
				continue
			}
			if len(st.Members) == 0 && len(addrs) == 1 {
				return nil, OutsideError(addr, st)
			}
			if _, ok := st.Leader(); ok {
				if missing = blocker(st); missing == "" {
					KeepReaching(st, addr)
					a.rememberMembers(st)
					return st, nil
				}
			}
			if noMajority == nil && MissingMajority(st) != "" {
				noMajority = NoLeaderError(st)
			}
		}
		err = cmp.Or(noMajority, err)
		answered := a.reached || errors.Is(err, ErrNoLeader) || isLoading(err)
		if errors.Is(err, ErrPassword) || errors.Is(err, errRedis) || errors.Is(err, ErrOlder) || !answered {
			return nil, err // A node that has never answered is more likely a wrong address than a transient failure.
		}
		before = err
		terminal.Waiting(ctx, began, cmp.Or(missing, err.Error()))
		if !tick.Sleep(ctx, PollInterval) {
			return nil, err
		}
	}
}

// hasExpired also goes by the clock, because a dial with the deadline of ctx may time out just before ctx ends.
func hasExpired(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(deadline)
}

// explainRemoval replaces the want of a leader by its cause if the node was removed. No wait would cure that.
func (a *Admin) explainRemoval(ctx context.Context, err error) error {
	if !errors.Is(err, ErrNoLeader) || len(a.Addrs()) > 1 {
		return err
	}
	v, _ := a.QuickInspect(ctx, a.Addr, "INFO", "raft") // Without an answer, the first error stands.
	if respclient.ParseInfo(v.Str)["raft_state"] != info.StateRemoved {
		return err
	}
	return retry.Final(removedError(a.Addr))
}

// removedError is the ErrNoLeader of the removed node at an address.
type removedError string

func (e removedError) Error() string {
	return "the node at " + string(e) + " was removed from its cluster"
}
func (removedError) Unwrap() error { return ErrNoLeader }

func (a *Admin) rememberMembers(st *cluster.ClusterStatus) {
	a.reached, a.members, a.membersOf = true, nil, st.ClusterID
	for _, m := range st.Members {
		if m.RespAddr != "" && m.RespAddr != a.Addr {
			a.members = append(a.members, m.RespAddr)
		}
	}
}

// AwaitLeader returns the first status that has a leader.
func (a *Admin) AwaitLeader(ctx context.Context) (*cluster.ClusterStatus, error) {
	st, err := a.AwaitStatus(ctx, LeaderTimeout, func(*cluster.ClusterStatus) bool { return true })
	return st, a.explainRemoval(ctx, err)
}

// LeaderAddr waits for the cluster to have a leader and returns its client address.
func (a *Admin) LeaderAddr(ctx context.Context) (string, error) {
	st, err := a.AwaitLeader(ctx)
	if err != nil {
		return "", err
	}
	leader, _ := st.Leader()
	if err := a.RefuseOtherLeader(ctx, st, leader); err != nil {
		return "", err
	}
	return leader.RespAddr, nil
}

// Info returns the fields of one INFO section of the node at addr.
func (a *Admin) Info(ctx context.Context, addr, section string) (map[string]string, error) {
	v, err := a.Inspect(ctx, addr, "INFO", section)
	return respclient.ParseInfo(v.Str), err
}

// ErrRetry marks a failure that may go away on a retry.
var ErrRetry = retry.Unsure(errors.New("the cluster is not accepting writes"))
