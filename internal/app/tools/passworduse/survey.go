// Package passworduse finds out who still uses the passwords of a cluster's users, and waits until nobody uses one.
//
// Each node keeps a record of its own, which begins when the node starts. Take puts the records of all nodes of all
// shards together, and says which are missing or short. A password counts as unused only for the time that all records
// cover.
//
// The connections that this package opens do not count as use. Its functions use their Admin on the caller's goroutine.
package passworduse

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/base/contract/loginuse"
)

// Survey is what the nodes have seen.
type Survey struct {
	// Passwords has each user's passwords in the order in which they were added, followed by those that were removed.
	Passwords []loginuse.Password `json:"passwords"`
	Nodes     []Node              `json:"nodes"`
	// SilentProxies has the hosts of the proxies whose idle clients may be missing.
	SilentProxies []string `json:"silent_proxies,omitempty"`
}

// Node says how much a Survey knows of one node. It stands for a whole shard if that shard's members are unknown.
type Node struct {
	Name string `json:"name"`
	// SpanMillis is how far back the node's record goes. If there is none, Missing is a clause that says why.
	SpanMillis int64  `json:"span_ms"`
	Missing    string `json:"missing,omitempty"`
}

// Observe keeps all further connections of an Admin from counting as use. Take does that only for its own.
func Observe(a *clusterclient.Admin) { a.Options.Name = loginuse.Observer }

// Take asks all nodes about the passwords of one user, or of all users if user is empty.
func Take(ctx context.Context, a *clusterclient.Admin, user string) (*Survey, error) {
	defer func(name string) { a.Options.Name = name }(a.Options.Name)
	Observe(a)
	shards, err := clusterclient.FetchSlotMap(ctx, a)
	if err != nil {
		return nil, err
	}
	answers := make([][]answer, len(shards))
	err = shards.Each(func(i int, s *clusterclient.Shard) (err error) {
		answers[i], err = askShard(ctx, s, user)
		return s.Wrap(err)
	})
	if err = cmp.Or(ctx.Err(), err); err != nil {
		return nil, err
	}
	return merge(slices.Concat(answers...)), nil
}

type answer struct {
	Node
	report loginuse.Report
}

// askShard fails only if the operator may not ask. Whatever else goes wrong is in the answers.
func askShard(ctx context.Context, s *clusterclient.Shard, user string) ([]answer, error) {
	whole, suffix := "the cluster", ""
	if s.Shard != "" {
		whole, suffix = "shard "+s.Shard, " of shard "+s.Shard
	}
	st, err := membersOf(ctx, s.Admin)
	if st == nil {
		return []answer{{Name: whole, Missing: fmt.Sprintf("does not answer (%v)", err)}}, nil
	}
	answers := make([]answer, len(st.Members))
	failures := make([]error, len(st.Members))
	var wg sync.WaitGroup
	for i, m := range st.Members {
		admin := &clusterclient.Admin{Addr: m.RespAddr, Options: s.Admin.Options}
		wg.Go(func() {
			answers[i], failures[i] = askNode(ctx, admin, m, user)
			answers[i].Name = m.ID + suffix
		})
	}
	wg.Wait()
	if st.LeaderID == "" {
		answers = append(answers, answer{Name: whole, Missing: "has no leader, so it may have further members"})
	}
	return answers, cmp.Or(failures...)
}

// membersOf prefers the status of a node that has a leader, because another may not know of the newest member.
func membersOf(ctx context.Context, a *clusterclient.Admin) (found *cluster.ClusterStatus, failure error) {
	for _, addr := range a.Addrs() {
		st, err := a.QuickStatus(ctx, addr)
		switch {
		case err != nil:
			failure = err
		case st.LeaderID != "":
			return st, nil
		default:
			found = st
		}
	}
	return found, failure
}

func askNode(ctx context.Context, a *clusterclient.Admin, m cluster.MemberStatus, user string) (got answer, _ error) {
	words := []string{"REDOUBT", "PASSWORDS"}
	if user != "" {
		words = append(words, user)
	}
	reply, err := a.QuickInspect(ctx, m.RespAddr, words...)
	if err == nil {
		err = json.Unmarshal([]byte(reply.Str), &got.report)
	}
	switch {
	case errcode.Is(err, errcode.NoPerm):
		return got, errors.Join(ErrForbidden, err)
	case errcode.Is(err, errcode.UnknownAnything):
		return answer{Missing: "runs " + cmp.Or(m.Version, "an older release") + ", which keeps no record"}, nil
	case err != nil:
		return answer{Missing: fmt.Sprintf("does not answer (%v)", err)}, nil
	case got.report.Node != m.ID:
		return answer{Missing: fmt.Sprintf("is out of reach, because %s leads to %s", m.RespAddr, got.report.Node)}, nil
	}
	got.SpanMillis = got.report.SpanMillis
	return got, nil
}

// ErrForbidden means that the Admin's user lacks the permission for REDOUBT PASSWORDS.
var ErrForbidden = errors.New("only an administrator may see the use of passwords")

func merge(answers []answer) *Survey {
	s := &Survey{Passwords: []loginuse.Password{}}
	index := map[[2]string]int{}
	for _, a := range answers {
		s.Nodes = append(s.Nodes, a.Node)
		s.SilentProxies = append(s.SilentProxies, a.report.SilentProxies...)
		for _, p := range a.report.Passwords {
			i, known := index[[2]string{p.User, p.Hash}]
			if !known {
				index[[2]string{p.User, p.Hash}] = len(s.Passwords)
				s.Passwords = append(s.Passwords, p)
				continue
			}
			sum := &s.Passwords[i]
			sum.Removed = sum.Removed && p.Removed
			sum.More = sum.More || p.More
			sum.Clients = append(sum.Clients, p.Clients...)
		}
	}
	for i := range s.Passwords {
		s.Passwords[i].Clients = latestOfEachHost(s.Passwords[i].Clients)
	}
	slices.SortStableFunc(s.Passwords, func(a, b loginuse.Password) int { return cmp.Compare(a.User, b.User) })
	slices.Sort(s.SilentProxies)
	s.SilentProxies = slices.Compact(s.SilentProxies)
	return s
}

// latestOfEachHost returns the open clients first, and then the most recent.
func latestOfEachHost(clients []loginuse.Client) []loginuse.Client {
	age := func(c loginuse.Client) int64 {
		if c.Open {
			return -1
		}
		return c.AgeMillis
	}
	slices.SortFunc(clients, func(a, b loginuse.Client) int {
		return cmp.Or(cmp.Compare(age(a), age(b)), cmp.Compare(a.Addr, b.Addr))
	})
	seen := map[[2]string]bool{}
	return slices.DeleteFunc(clients, func(c loginuse.Client) bool {
		key := [2]string{hostOf(c), c.Proxy}
		repeated := seen[key]
		seen[key] = true
		return repeated
	})
}

func hostOf(c loginuse.Client) string {
	if host, _, err := net.SplitHostPort(c.Addr); err == nil {
		return host
	}
	return c.Addr
}
