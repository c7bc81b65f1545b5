package clusterconfig

import (
	"cmp"
	"context"
	"errors"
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

// choice is what Keep asks of one shard.
type choice struct {
	nodes  []node // the leader is the last
	values keptsettings.Values
}

// Keep has all shards begin or end to keep their settings in the log. It first checks that this changes no value on any
// node. It reports whether a shard had to change.
func Keep(ctx context.Context, a *clusterclient.Admin, keep bool) (changed bool, _ error) {
	nodes, err := listNodes(ctx, a)
	if err != nil {
		return false, err
	}
	var choices []choice
	for _, shard := range byShard(nodes) {
		values, err := checkChoice(ctx, a, shard, keep)
		if err != nil {
			return false, fmt.Errorf("nothing was changed: %w", err)
		}
		if values != nil {
			choices = append(choices, choice{shard, values})
		}
	}
	for _, c := range choices {
		if err := c.carryOut(ctx, a, keep); err != nil {
			return false, fmt.Errorf("%w; run the command again", err)
		}
	}
	return len(choices) > 0, nil
}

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

// checkChoice returns the values that a shard is to keep or release, or nil if it has made the choice already.
func checkChoice(ctx context.Context, a *clusterclient.Admin, shard []node, keep bool) (keptsettings.Values, error) {
	leader := shard[len(shard)-1]
	if leader.status.LeaderID == "" {
		return nil, errors.New("there is no leader")
	}
	norm, err := leader.currentView(ctx, a)
	if err != nil || keep == (norm.State != nil) {
		return nil, err
	}
	values, compare := norm.Own, differsFromLeader
	if !keep {
		values, compare = norm.State.Values, differsFromLog
	}
	var failures []error
	for _, n := range shard {
		if n.member.Witness { // A witness neither evicts nor archives, and has no subscribers.
			continue
		}
		view, err := n.currentView(ctx, a)
		if err != nil {
			return nil, err
		}
		for _, name := range keptsettings.Names {
			failures = append(failures, compare(n.name, view, name, values[name]))
		}
	}
	return values, errors.Join(failures...)
}

func differsFromLeader(node string, view *keptsettings.View, name string, leaders keptsettings.Value) error {
	if view.Own[name].Same(leaders) {
		return nil
	}
	return fmt.Errorf("%s has `%s %s`, but its leader has %s: give all nodes one value, as `%s` does", node, name,
		config.ShowKept(name, view.Own[name]), config.ShowKept(name, leaders), config.SetCommand(name, config.Argument(name, leaders)))
}

// differsFromLog fails if a node would leave the kept value at once, or at its next start.
func differsFromLog(node string, view *keptsettings.View, name string, kept keptsettings.Value) error {
	for _, own := range []keptsettings.Value{view.Own[name], view.Next[name]} {
		isPorts := name == keptsettings.Events && view.PortEvents != nil && own.Text == *view.PortEvents
		if !own.Same(kept) && !isPorts {
			return fmt.Errorf("%s would go back to %s: put `%s %s` into its file, or change its flag or config-dir, and restart it",
				node, config.ShowKept(name, own), name, config.ShowKept(name, kept))
		}
	}
	return nil
}

func (c choice) carryOut(ctx context.Context, a *clusterclient.Admin, keep bool) error {
	leader := c.nodes[len(c.nodes)-1]
	if err := a.KeepSettings(ctx, leader.addr, keep, c.values); err != nil {
		return fmt.Errorf("%s: %w", leader.name, err)
	}
	for _, n := range c.nodes {
		_, _ = n.view(ctx, a) // A node catches up before it answers. One that fails here learns of the choice later.
	}
	return nil
}

func (n node) view(ctx context.Context, a *clusterclient.Admin) (*keptsettings.View, error) {
	if err := a.VerifyMember(ctx, n.status, n.member); err != nil {
		return nil, err
	}
	return a.SettingsView(ctx, n.addr)
}

// currentView fails unless the node has all changes that were acknowledged.
func (n node) currentView(ctx context.Context, a *clusterclient.Admin) (*keptsettings.View, error) {
	view, err := n.view(ctx, a)
	if err == nil && (view == nil || view.Behind) {
		err = errors.New("it has not caught up with the cluster")
	}
	if err != nil {
		return nil, fmt.Errorf("the settings of %s cannot be compared: %w", n.name, err)
	}
	return view, nil
}

// viewOf returns the view of the last node of a shard that answers.
func viewOf(ctx context.Context, a *clusterclient.Admin, shard []node) (view *keptsettings.View, err error) {
	for _, n := range slices.Backward(shard) {
		if view, err = n.view(ctx, a); err == nil {
			break
		}
	}
	return view, err
}

// assignPairs gives each node its part of the arguments of CONFIG SET. The settings that a shard keeps get one more
// session, behind all others. So the log gets them once, and only if the other settings have done no harm.
func (c *Change) assignPairs(ctx context.Context, a *clusterclient.Admin, nodes []node) (sessions []*session) {
	var keepable, others []string
	for pair := range slices.Chunk(c.Pairs, 2) {
		if config.IsKeepable(pair[0]) {
			keepable = append(keepable, pair...)
		} else {
			others = append(others, pair...)
		}
	}
	c.Kept = len(others) == 0
	var logging []*session
	for _, shard := range byShard(nodes) {
		var view *keptsettings.View
		if len(keepable) > 0 { // After an error all nodes get all pairs, which is right for either choice.
			view, _ = viewOf(ctx, a, shard)
		}
		pairs := c.Pairs
		if view != nil && view.State != nil {
			pairs = others
			logging = append(logging, &session{node: shard[lastReachable(shard)], admin: a, pairs: keepable, log: view})
		} else {
			c.Kept = false
		}
		for _, n := range shard {
			sessions = append(sessions, &session{node: n, admin: a, pairs: pairs})
		}
	}
	return append(sessions, logging...)
}

// restoreLog has any member log the former values. The log takes them only with a leader, so that is awaited.
func (s *session) restoreLog(ctx context.Context, patience time.Duration) error {
	calls := [][]string{append([]string{"CONFIG", "SET"}, s.before...)}
	isEvents := func(word string) bool { return strings.EqualFold(word, keptsettings.Events) }
	if i := slices.IndexFunc(calls[0], isEvents); i >= 0 && s.log.PortEvents != nil {
		// CONFIG GET has shown the standalone port's value, which the change has ended.
		calls[0][i+1] = s.log.State.Values[keptsettings.Events].Text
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
	for _, e := range s.log.State.Waiting {
		if slices.ContainsFunc(namesOf(s.pairs), func(name string) bool { return strings.EqualFold(name, e.Name) }) {
			edits = append(edits, fmt.Sprintf("`%s %s`", e.Name, config.ShowKept(e.Name, e.Value)))
		}
	}
	return edits
}

func lastReachable(shard []node) int {
	for i, n := range slices.Backward(shard) {
		if n.member.State != cluster.StateUnreachable {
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

// Kept is a value that a shard keeps in its log.
type Kept struct {
	Shard string `json:"shard,omitempty"`
	Name  string `json:"name"`
	Value string `json:"value"`
	// Origin says where the value came from.
	Origin string `json:"origin"`
	// Ignored lists the nodes whose configuration has another value.
	Ignored []string `json:"ignored,omitempty"`
}

// String describes the value in one line.
func (k Kept) String() string {
	text := fmt.Sprintf("%s %s: %s", k.Name, k.Value, k.Origin)
	if k.Shard != "" {
		text = fmt.Sprintf("shard %.8s: %s", k.Shard, text)
	}
	if len(k.Ignored) > 0 {
		text += "; the configuration has " + strings.Join(k.Ignored, ", ")
	}
	return text
}

// addKept adds those of the named settings that a shard keeps, and the edits that wait there.
func (r *Report) addKept(shard []node, view *keptsettings.View, names []string) {
	for _, name := range keptsettings.Names {
		if !slices.Contains(names, name) {
			continue
		}
		value := view.State.Values[name]
		k := Kept{Shard: shard[0].shard, Name: name, Value: config.ShowKept(name, value), Origin: describe(view.State.Origins[name])}
		for _, n := range shard {
			if given, ok := view.State.Reports[n.member.Instance].Given[name]; ok && !given.Same(value) {
				k.Ignored = append(k.Ignored, config.ShowKept(name, given)+" on "+n.member.ID)
			}
		}
		slices.Sort(k.Ignored)
		if name == keptsettings.Events && view.PortEvents != nil {
			k.Origin = fmt.Sprintf("set at the standalone port or through the proxy, in place of %s (%s)", k.Value, k.Origin)
			k.Value = config.ShowKept(name, keptsettings.Value{Text: *view.PortEvents})
		}
		r.Kept = append(r.Kept, k)
	}
	r.Waiting = append(r.Waiting, view.Waiting...)
}

func describe(o keptsettings.Origin) string {
	how := map[keptsettings.Op]string{
		keptsettings.OpFound: "from the configuration of %s, which created the cluster at %s",
		keptsettings.OpKeep:  "the nodes' own value when the user %q chose to keep it at %s",
		keptsettings.OpSet:   "from CONFIG SET by the user %q at %s",
		keptsettings.OpEdit:  "from an edit on %s, in effect since %s",
	}[o.Op]
	return fmt.Sprintf(cmp.Or(how, "from %q at %s"), o.By, time.UnixMilli(o.TimeMillis).UTC().Format(time.RFC3339))
}
