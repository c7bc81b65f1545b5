package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/respclient"
	"github.com/redoubtdb/redoubt/internal/terminal"
	"github.com/redoubtdb/redoubt/internal/tick"
)

// Timeouts and retry limits of the tools.
const (
	ReplyTimeout  = 20 * time.Second // longer than the 15 s that a node allows an operation
	LeaderTimeout = 10 * time.Second // wait for a leader
	PollInterval  = 100 * time.Millisecond
)

// Admin operates a cluster through the node at Addr. It belongs to one goroutine.
type Admin struct {
	Addr    string
	Options Options
	reached bool // the cluster has answered before
	// members has further addresses of the same Raft cluster, and shards is what Shards has learned.
	members []string
	shards  knownShards
}

// Refusal is an error reply from a node, as opposed to a network failure.
type Refusal struct{ Text string }

// Error returns the reply without the "ERR" and "remote:" prefixes.
func (r *Refusal) Error() string {
	return strings.TrimSpace(strings.TrimPrefix(strings.TrimPrefix(r.Text, "ERR "), "remote: "))
}

// PasswordEnv is the environment variable that keeps a password out of the process list and the shell's history.
const PasswordEnv = "REDOUBT_PASSWORD"

// Errors that callers check for.
var (
	ErrNoLeader = errors.New("the cluster has no leader")
	ErrPassword = errors.New("the node asks for a password: give --password, or set the environment variable " + PasswordEnv)
)

// Do sends one command to a node and returns its reply. An error reply is a *Refusal.
func (a *Admin) Do(ctx context.Context, addr string, words ...string) (respclient.Value, error) {
	c, err := Dial(ctx, addr, a.Options)
	if err != nil {
		return respclient.Value{}, fmt.Errorf("node at %s: %w", addr, err)
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() {
		if errors.Is(ctx.Err(), context.Canceled) { // Ctrl-C does not wait for the reply, but a deadline does.
			_ = c.Close()
		}
	})()
	c.Timeout = ReplyTimeout
	v, err := c.Do(words...)
	if err != nil {
		return v, fmt.Errorf("node at %s: %w", addr, a.Options.DiagnoseNoReply(ctx, addr, err))
	}
	switch {
	case strings.HasPrefix(v.Str, "NOAUTH") && v.IsError():
		return v, ErrPassword
	case isRedis(v.Str) && v.IsError():
		return v, fmt.Errorf("node at %s: %w", addr, errRedis)
	case v.IsError():
		return v, &Refusal{Text: v.Str}
	}
	return v, nil
}

// Status returns the cluster's status as seen by the node at addr. The options are those of REDOUBT STATUS.
func (a *Admin) Status(ctx context.Context, addr string, options ...string) (*cluster.ClusterStatus, error) {
	words := append([]string{"REDOUBT", "STATUS"}, options...)
	v, err := a.Do(ctx, addr, words...)
	if errors.Is(err, io.EOF) { // A leader disconnects its clients when it steps down.
		v, err = a.Do(ctx, addr, words...)
	}
	if err != nil {
		return nil, err
	}
	st := new(cluster.ClusterStatus)
	if err := json.Unmarshal([]byte(v.Str), st); err != nil {
		return nil, fmt.Errorf("node at %s: status: %w", addr, err)
	}
	return st, nil
}

// AwaitStatus polls until the cluster has a leader and accept returns true, or the timeout expires. It asks a.Addr
// first and then the members listed in last, because the node at a.Addr may have left the cluster.
func (a *Admin) AwaitStatus(ctx context.Context, last *cluster.ClusterStatus, timeout time.Duration, accept func(*cluster.ClusterStatus) bool) (*cluster.ClusterStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	addrs := a.Addrs()
	for i := 0; last != nil && i < len(last.Members); i++ {
		if m := last.Members[i]; m.RespAddr != "" && !slices.Contains(addrs, m.RespAddr) {
			addrs = append(addrs, m.RespAddr)
		}
	}
	var before error // error of the previous round
	for {
		err := ErrNoLeader
		for _, addr := range addrs {
			st, askErr := a.Status(ctx, addr)
			if askErr != nil {
				// Our own timeout says nothing about the node, so keep the earlier error.
				if err = askErr; ctx.Err() != nil && before != nil {
					err = before
				}
				continue
			}
			if len(st.Members) == 0 {
				return nil, fmt.Errorf("the node at %s is in no cluster", addr)
			}
			if _, ok := st.Leader(); ok && accept(st) {
				a.reached = true
				return st, nil
			}
		}
		if errors.Is(err, ErrPassword) || errors.Is(err, errRedis) || !a.reached && !errors.Is(err, ErrNoLeader) {
			return nil, err // A node that has never answered is more likely a wrong address than a transient failure.
		}
		before = err
		if !tick.Sleep(ctx, PollInterval) {
			return nil, err
		}
	}
}

// LeaderAddr waits for the cluster to have a leader and returns its client address.
func (a *Admin) LeaderAddr(ctx context.Context) (string, error) {
	st, err := a.AwaitStatus(ctx, nil, LeaderTimeout, AnyStatus)
	if err != nil {
		return "", err
	}
	leader, _ := st.Leader()
	return leader.RespAddr, nil
}

// Keyspace describes the non-empty databases of the node at addr, one indented line each and safe to print. It returns
// "" if the node has no keys.
func (a *Admin) Keyspace(ctx context.Context, addr string) (text string, err error) {
	v, err := a.Do(ctx, addr, "INFO", "keyspace")
	for line := range strings.Lines(v.Str) {
		if strings.HasPrefix(line, "db") {
			text += "  " + terminal.Sanitize(strings.TrimSpace(line)) + "\n"
		}
	}
	return text, err
}

// AnyStatus accepts any status that has a leader.
func AnyStatus(*cluster.ClusterStatus) bool { return true }

// Info returns the fields of one INFO section of the node at addr.
func (a *Admin) Info(ctx context.Context, addr, section string) (map[string]string, error) {
	v, err := a.Do(ctx, addr, "INFO", section)
	return ParseInfo(v.Str), err
}

// ParseInfo returns the fields of an INFO reply by name.
func ParseInfo(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// ErrRetry marks a failure that may go away on a retry.
var ErrRetry = errors.New("the cluster is not accepting writes")

// IsTransient reports whether an error reply describes a temporary inability to take writes.
func IsTransient(text string) bool {
	code, _, _ := strings.Cut(text, " ")
	switch code {
	case "READONLY", "UNKNOWN", "CLUSTERDOWN", "TRYAGAIN", "LOADING", "NOREPLICAS", "MISCONF":
		return true
	}
	return false
}
