package clusterconfig

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/process/tick"
)

// byShard splits a result of listNodes.
func byShard(nodes []node) (shards [][]node) {
	for i, n := range nodes {
		if i == 0 || n.shard != nodes[i-1].shard {
			shards = append(shards, nil)
		}
		shards[len(shards)-1] = append(shards[len(shards)-1], n)
	}
	return shards
}

func (n node) view(ctx context.Context, a *clusterclient.Admin) (*keptsettings.View, error) {
	if err := a.VerifyMember(ctx, n.status, n.member); err != nil {
		return nil, err
	}
	return a.SettingsView(ctx, n.addr)
}

// viewOf returns the view of the last node of a shard that answers.
func viewOf(ctx context.Context, a *clusterclient.Admin, shard []node) (view *keptsettings.View, err error) {
	for _, n := range slices.Backward(shard) {
		if n.refusesLogin {
			continue
		}
		if view, err = n.view(ctx, a); err == nil {
			break
		}
	}
	return view, err
}

// takes reports whether CONFIG SET puts a setting into the log of the view, which may be nil.
func takes(view *keptsettings.View, name string) bool {
	s, known := config.Lookup(name)
	if !known || view == nil || view.State == nil {
		return false
	}
	if _, kept := view.State.Kept(s.Name); kept || !view.State.Always {
		return kept
	}
	standsIn := len(view.State.Values)+len(view.State.Reports) == 0 // A server named redis-server keeps nothing.
	return !standsIn && (config.IsKeepable(name) || isPassword(name))
}

// assignPairs gives each node its part of the arguments of CONFIG SET. The settings that a shard keeps get one more
// session, behind all others. So the log gets them once, and only if the other settings have done no harm. A password
// that the shard keeps gets a session too, behind those.
func (c *Change) assignPairs(ctx context.Context, a *clusterclient.Admin, nodes []node) (sessions []*session) {
	c.Kept = true
	var logging, passwords []*session
	for _, shard := range byShard(nodes) {
		view, _ := viewOf(ctx, a, shard) // After an error all nodes get all pairs, which puts the kept ones into the log too.
		var own, kept, password []string
		for pair := range slices.Chunk(c.Pairs, 2) {
			switch {
			case !takes(view, pair[0]):
				own, c.Kept = append(own, pair...), false
			case isPassword(pair[0]):
				password = append(password, pair...)
			default:
				kept = append(kept, pair...)
			}
		}
		for _, n := range shard {
			s := &session{node: n, admin: a, pairs: own}
			if password != nil {
				report := view.State.Reports[n.member.Instance]
				s.getsPassword, s.mayBeReplica = true, report.Replica || !report.Complete()
			}
			sessions = append(sessions, s)
		}
		if kept != nil {
			logging = append(logging, &session{node: wayToLog(shard, view.State), admin: a, pairs: kept, log: view})
		}
		if password != nil {
			passwords = append(passwords, &session{node: wayToLog(shard, view.State), admin: a, pairs: password, log: view})
		}
	}
	return slices.Concat(sessions, logging, passwords)
}

// wayToLog returns the node that is to put a change into a shard's log. While the shard keeps no password, a node
// without one refuses that if another has one.
func wayToLog(shard []node, state *keptsettings.State) node {
	usable := slices.DeleteFunc(slices.Clone(shard), func(n node) bool { return n.refusesLogin || n.isDown() })
	if len(usable) == 0 {
		return shard[len(shard)-1]
	}
	for _, n := range slices.Backward(usable) {
		if state.Reports[n.member.Instance].Own[keptsettings.Password].Text != "" && !n.member.Witness {
			return n
		}
	}
	return usable[len(usable)-1]
}

func (n node) isDown() bool { return n.member.State == cluster.StateUnreachable }

// takeLeadersValues changes the pairs that undo a session. A log cannot forget a value again, so for a setting that it
// has not kept before, it gets the value by which the leader has served the clients.
func (s *session) takeLeadersValues() (unagreed []string) {
	leader, _ := s.status.Leader()
	for pair := range slices.Chunk(s.before, 2) {
		setting, _ := config.Lookup(pair[0])
		if _, kept := s.log.State.Kept(setting.Name); kept {
			continue
		}
		if value, reported := s.log.State.Reports[leader.Instance].Own[setting.Name]; reported {
			pair[1] = value.Text
		}
		unagreed = append(unagreed, setting.Name)
	}
	return unagreed
}

// restoreLog has any member log the former values. The log takes them only with a leader, so that is awaited.
func (s *session) restoreLog(ctx context.Context, patience time.Duration) error {
	calls := [][]string{append([]string{"CONFIG", "SET"}, s.before...)}
	isEvents := func(word string) bool { return strings.EqualFold(word, keptsettings.Events) }
	if i := slices.IndexFunc(calls[0], isEvents); i >= 0 && s.log.PortEvents != nil {
		// CONFIG GET has shown the standalone port's value, which the change has ended.
		if value, kept := s.log.State.Kept(keptsettings.Events); kept {
			calls[0][i+1] = value.Text
		}
		calls = append(calls, []string{"CONFIG", "SET", config.ClusterEventsName, *s.log.PortEvents})
	}
	for end := time.Now().Add(patience); ; tick.Sleep(ctx, clusterclient.PollInterval) {
		var err error
		for _, m := range s.status.Members {
			if err = s.sendTo(ctx, m, calls); err == nil {
				return nil
			}
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s may keep the new values; the former ones are %q: %w", s.subject(), s.before, err)
		}
	}
}

func (s *session) sendTo(ctx context.Context, m cluster.MemberStatus, calls [][]string) error {
	err := s.admin.VerifyMember(ctx, s.status, m)
	for _, words := range calls {
		if err == nil {
			_, err = s.admin.Do(ctx, m.RespAddr, words...)
		}
	}
	return err
}

// cancelledEdits describes the edits that were waiting for the settings of a session.
func (s *session) cancelledEdits() (edits []string) {
	waiting := slices.Clone(s.log.State.Waiting)
	for _, r := range s.log.State.Reports {
		for name := range r.Edits {
			waiting = append(waiting, keptsettings.Edit{Name: name, Value: r.Configured(name)})
		}
	}
	for _, e := range waiting {
		if slices.ContainsFunc(namesOf(s.pairs), func(name string) bool { return strings.EqualFold(name, e.Name) }) {
			edits = append(edits, fmt.Sprintf("`%s %s`", e.Name, config.ShowKept(e.Name, e.Value)))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(edits)))
}

func lastReachable(shard []node) int {
	for i, n := range slices.Backward(shard) {
		if !n.isDown() && !n.refusesLogin {
			return i
		}
	}
	return len(shard) - 1
}

// subject names what a session's CONFIG SET changes.
func (s *session) subject() string {
	switch {
	case s.log == nil:
		return s.name
	case s.shard == "":
		return "the cluster"
	}
	return fmt.Sprintf("shard %.8s", s.shard)
}
