package clusteradmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/retry"
	"github.com/redoubtdb/redoubt/internal/base/contract/finding"
	"github.com/redoubtdb/redoubt/resp/info"
)

// Join adds a running node to a cluster. It waits through an election, and is safe to repeat.
//
// The node makes the request itself, with its own passwords and over its own network. So a join does not depend on
// this program reaching the cluster, whose status only tells it when to wait.
type Join struct {
	Node    *clusterclient.Admin
	To      []string              // client addresses of members
	Options clusterclient.Options // for those addresses

	asked    bool // the node was told to join
	replaces bool // it was told to wait for the place of a member
	restarts bool // it was told to leave a cluster of its own, for which it restarts
}

// Joined is the result of a Join.
type Joined struct {
	ID      string
	Already bool // the node was a member before
	Members int  // the size of the cluster, or 0 if it was not seen
}

var errJoinSelf = errors.New("--to names the joining node itself; name a member of the cluster")

const (
	// joinPause is the time between two attempts.
	joinPause = 250 * time.Millisecond
	// replacePatience is for an emptied member. A leader gives it its place back ten seconds after its first request,
	// and a new leader begins that wait again.
	replacePatience = 30 * time.Second
)

// Run returns once the node is a member.
func (j *Join) Run(ctx context.Context) (joined Joined, err error) {
	if err := j.checkOneCluster(); err != nil {
		return joined, err
	}
	// A leader that freezes can make one attempt outlast the patience. Each attempt sees what has become of the last.
	loop := retry.Loop{Patience: clusterclient.LeaderTimeout, Tries: operationTries, Pause: joinPause, Idempotent: true}
	err = loop.Run(ctx, func() (err error) {
		joined, err = j.attempt(ctx)
		if j.replaces || j.restarts {
			loop.Patience = replacePatience
		}
		return err
	})
	return joined, err
}

// checkOneCluster refuses a list that spans two clusters. The list may name the joining node, wherever that is. Any
// other failure is left to the attempts, since the node may reach what this program does not.
func (j *Join) checkOneCluster() error {
	to := clusterclient.Admin{Addr: strings.Join(j.To, ","), Options: j.Options}
	to.Purpose = clusterclient.Purpose{FirstNode: true, Changes: true, Joining: []string{j.Node.Addr}}
	if err := to.ChooseAddr(); errors.Is(err, clusterclient.ErrTwoClusters) {
		return fmt.Errorf("--to: %w", err)
	}
	return nil
}

func (j *Join) attempt(ctx context.Context) (Joined, error) {
	targets := j.survey(ctx)
	// The node's status is taken last, because REPLICAOF means something else to a node that has joined meanwhile.
	own, err := j.Node.Status(ctx, j.Node.Addr)
	if err != nil && j.restarts {
		return Joined{}, retry.NotYet(err)
	} else if err != nil {
		return Joined{}, markPassing(err)
	}
	if j.isRemoved(ctx) {
		return Joined{}, fmt.Errorf("%s was removed from its cluster; empty its data directory and start it again "+
			"before it joins one; %s", j.name(own), finding.NoBootstrap)
	}
	if len(own.Members) == 1 && own.Members[0].ID == own.NodeID {
		return Joined{}, j.leave(ctx, own, targets)
	}
	if len(own.Members) > 0 {
		return j.confirm(own, targets)
	}
	var failure error
	for _, t := range targets {
		err := j.ask(ctx, t)
		if err == nil {
			return Joined{ID: own.NodeID, Members: j.look(ctx, t.addr).size()}, nil
		}
		if failure != nil {
			err = fmt.Errorf("%w; %w", failure, err)
		}
		failure = err
	}
	return Joined{}, failure
}

func (j *Join) name(own *cluster.ClusterStatus) string {
	return fmt.Sprintf("the node at %s (%s)", j.Node.Addr, own.NodeID)
}

// isRemoved goes by INFO, because the status of a removed node need not list the node itself.
func (j *Join) isRemoved(ctx context.Context) bool {
	fields, err := j.Node.Info(ctx, j.Node.Addr, "raft")
	return err == nil && fields["raft_state"] == info.StateRemoved
}

// target is what this program sees at an address of To. It has either a status or an error.
type target struct {
	addr   string
	status *cluster.ClusterStatus
	err    error
}

func (j *Join) look(ctx context.Context, addr string) target {
	a := clusterclient.Admin{Addr: addr, Options: j.Options}
	st, err := a.QuickStatus(ctx, addr)
	return target{addr, st, err}
}

func (t target) size() int {
	if t.status == nil {
		return 0
	}
	return len(t.status.Members)
}

func (t target) led() bool {
	if t.status == nil {
		return false
	}
	_, led := t.status.Leader()
	return led
}

// survey returns the first target that has a leader, or else all of them.
func (j *Join) survey(ctx context.Context) (targets []target) {
	for _, addr := range j.To {
		t := j.look(ctx, addr)
		if t.led() && addr != j.Node.Addr { // A list may name all nodes, the new one too.
			return []target{t}
		}
		targets = append(targets, t)
	}
	return targets
}

// ask tells the node to join through a target, unless that is seen to be in vain.
func (j *Join) ask(ctx context.Context, t target) error {
	switch {
	case t.addr == j.Node.Addr:
		return errJoinSelf
	case t.status == nil:
	case t.size() == 0:
		return fmt.Errorf("the node at %s (%s) is not in a cluster; name a member of one", t.addr, t.status.NodeID)
	case !t.led():
		return clusterclient.NoLeaderError(t.status)
	}
	host, port, err := net.SplitHostPort(t.addr)
	if err != nil {
		return err
	}
	j.asked = true
	if _, err = j.Node.Do(ctx, j.Node.Addr, "REPLICAOF", host, port); err == nil {
		return nil
	}
	if !errors.As(err, new(*clusterclient.Refusal)) {
		return retry.Unsure(err) // The reply was lost, and the next attempt sees what has become of the request.
	}
	if errcode.Is(err, errcode.MemberMayReturn) {
		j.replaces = true
		return retry.NotYet(err)
	}
	if t.led() {
		if now := j.look(ctx, t.addr); !now.led() || now.status.Term != t.status.Term {
			return retry.NotYet(err)
		}
	}
	return markPassing(err)
}

// markPassing lets only the refusals of a node that is starting or between two leaders pass, also if another node
// quotes them. A node that cannot be reached is more likely a wrong address.
func markPassing(err error) error {
	switch {
	case errcode.Is(err, errcode.LeadershipLost):
		return retry.Unsure(err)
	case errcode.Is(err, errcode.NoLeader, errcode.NotLeader, errcode.QuotedLoading):
		return retry.NotYet(err)
	}
	return retry.Final(err)
}

// leave asks the only node of a cluster to give that up, which the node does only if it has never had a write. The
// error is one that may pass if a later attempt can find the node empty.
func (j *Join) leave(ctx context.Context, own *cluster.ClusterStatus, targets []target) error {
	alone := j.name(own) + " is in a cluster already, as its only node"
	failure := errJoinSelf
	for _, t := range targets {
		if t.addr == j.Node.Addr {
			continue
		}
		if t.size() > 0 && !t.led() {
			return fmt.Errorf("%s, and stays there because at %s %w", alone, t.addr, clusterclient.NoLeaderError(t.status))
		}
		_, failure = j.Node.Do(ctx, j.Node.Addr, "REDOUBT", "ADMIN", clusterclient.OpLeaveUnused, t.addr)
		if !errors.As(failure, new(*clusterclient.Refusal)) { // The node may stop before it has replied.
			j.restarts = true
			return retry.NotYet(errors.New(alone + ", and has not restarted yet"))
		}
	}
	return fmt.Errorf("%s, and stays there: %v; to make it join, back up what it has, empty its data directory and "+
		"restart it with --join %s", alone, failure, j.memberAddr(targets))
}

// confirm judges a node that is in a cluster. It succeeds if that is the cluster of the targets.
func (j *Join) confirm(own *cluster.ClusterStatus, targets []target) (Joined, error) {
	var failure error
	for _, t := range targets {
		if t.addr == j.Node.Addr { // It would vouch for itself, in whatever cluster it is.
			continue
		}
		st, err := j.commonStatus(own, t)
		if err == nil {
			return Joined{ID: own.NodeID, Already: !j.asked, Members: len(st.Members)}, nil
		}
		if retry.MayPass(err) {
			failure = err
		}
		failure = cmp.Or(failure, err)
	}
	return Joined{}, cmp.Or(failure, errJoinSelf)
}

// memberAddr returns the address of a target that was seen to be in another cluster, or else words in its place.
func (j *Join) memberAddr(targets []target) string {
	for _, t := range targets {
		if t.size() > 0 && t.addr != j.Node.Addr {
			return t.addr
		}
	}
	return "and the client address of a member, which --to does not name"
}

// commonStatus returns a status that has a leader, and shows the node and the target in one cluster.
func (j *Join) commonStatus(own *cluster.ClusterStatus, t target) (*cluster.ClusterStatus, error) {
	if t.status == nil {
		isTarget := func(m cluster.MemberStatus) bool { return m.RespAddr == t.addr }
		if !slices.ContainsFunc(own.Members, isTarget) {
			return nil, markPassing(fmt.Errorf("%s is in a cluster already, and whether that is the cluster of %s "+
				"could not be checked: %w", j.name(own), t.addr, t.err))
		}
		t.status = own
	}
	_, listed := t.status.Member(own.NodeID)
	idsKnown := own.ClusterID != "" && t.status.ClusterID != ""
	switch {
	case t.size() == 0:
		return nil, fmt.Errorf("%s is in a cluster already, and the node at %s is in none", j.name(own), t.addr)
	case idsKnown && own.ClusterID != t.status.ClusterID:
		return nil, fmt.Errorf("%s is in a cluster already, which is not that of %s; to move the node, remove it "+
			"there, empty its data directory and start it again; %s", j.name(own), t.addr, finding.NoBootstrap)
	case !t.led():
		return nil, clusterclient.NoLeaderError(t.status)
	case !idsKnown || !listed: // The node itself completes a join that an election has interrupted.
		return nil, retry.NotYet(fmt.Errorf("%s has begun to join a cluster, but that of %s has not confirmed it as a "+
			"member yet; run this command again once the node and the leader reach each other's raft-addr", j.name(own), t.addr))
	}
	return t.status, nil
}
