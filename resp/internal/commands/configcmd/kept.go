package configcmd

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// This file serves the settings that a cluster keeps in its log (ADR 93).

// isOfLog reports whether a pair names a setting that the log may keep.
func isOfLog(pair [2]string) bool { return config.IsKeepable(pair[0]) || isPassword(pair) }

// keepsAny reports whether this node knows that the cluster keeps settings, or knew it during its last run. A stand-in
// for Redis keeps none, because that forgets CONFIG SET at a restart, unless its directory was a cluster's.
func (e Env) keepsAny() bool {
	state := e.Keeper.KeptSettings()
	if state == nil {
		return e.Keeper.SettingsUndecided()
	}
	return len(state.Values) > 0 || !e.Config.StandsIn()
}

// keepsAnyNow is keepsAny for a command that would otherwise change this node alone. The cluster may have been created
// or upgraded a moment ago, so the node catches up first.
func (e Env) keepsAnyNow() bool {
	if state := e.Keeper.KeptSettings(); (state == nil || !state.Always) && !e.Config.StandsIn() {
		e.Users.Barrier.Wait(e.Session.Ctx)
	}
	return e.keepsAny()
}

// showKept takes the kept values of a reply to CONFIG GET from one state, which may be nil. Config gets the values of a
// change one after the other, so a reply from there alone could show half of a change.
func showKept(pairs [][2]string, state *keptsettings.State) {
	for i, pair := range pairs {
		if !config.IsKeepable(pair[0]) {
			continue
		}
		s, _ := config.Lookup(pair[0]) // The client may have written the name in any case.
		if value, kept := state.Kept(s.Name); kept {
			pairs[i][1] = value.Text
		}
	}
}

// errNotKept is the reply of the state machine if a node of 1.2.0 has undone the cluster's choice ahead of a change.
var errNotKept = "ERR " + keptsettings.ErrNotKept.Error()

// setKept is CONFIG SET with a setting that the log may keep. It returns errNotKept if it has changed nothing, because
// all settings are this node's own.
func (e Env) setKept(w *wire.Writer, pairs [][2]string) (errText string) {
	state := e.Keeper.KeptSettings()
	if state == nil || e.Keeper.SettingsUndecided() {
		return role.ErrLoading
	}
	change, others, err := e.splitPairs(state, pairs)
	if err == nil {
		err = e.checkLimitAtFollower(change.Values)
	}
	if err != nil {
		return errorText(err)
	}
	var steps []func() string
	if len(change.Values) > 0 || change.PortEvents != nil {
		steps = append(steps, func() string { return e.setInLog(w, change) })
	}
	if i := slices.IndexFunc(others, isPassword); i >= 0 && e.setsClustersPassword(state, others[i][1]) {
		hash, isHash := e.parsePassword(state, others[i][1])
		steps = append(steps, func() string { return e.setPassword(w, hash) })
		if isHash {
			others = slices.Delete(others, i, i+1)
		}
	} else if err := e.checkOwnPassword(others); err != nil {
		return errorText(err)
	}
	if len(steps) == 0 {
		return errNotKept
	}
	if errText = e.Users.PrepareChange(e.Session, "config", "set"); errText != "" {
		return e.Client.Failure(errText)
	}
	if len(others) > 0 {
		steps = append(steps, func() string { return e.setOwn(others) })
	}
	return runSteps(steps)
}

func runSteps(steps []func() (errText string)) (errText string) {
	for i, step := range steps {
		if errText = step(); errText != "" && i > 0 { // The code ERR would tell the client that nothing was changed.
			return "UNKNOWN only some of the settings were changed: " + errText
		} else if errText != "" {
			return errText
		}
	}
	return ""
}

func (e Env) setInLog(w *wire.Writer, change keptsettings.Change) (errText string) {
	if errText = e.proposeChange(w, change); errText != "" {
		return errText
	}
	for _, pair := range config.Pairs(change.Values) {
		e.Log.Info("setting changed for the cluster", "name", pair[0], "value", pair[1], "client", e.Session.Addr)
	}
	if err := e.Config.RunKeptHooks(); err != nil {
		e.Log.Warn("a setting of the cluster is not in effect on this node", "err", err)
	}
	e.Keeper.AwaitEviction()
	return ""
}

// splitPairs checks all pairs, and returns the change for the log and the pairs for this node.
func (e Env) splitPairs(
	state *keptsettings.State, pairs [][2]string,
) (change keptsettings.Change, others [][2]string, err error) {
	change.Op = keptsettings.OpSet
	port := e.clusterPair(pairs)
	resets := port >= 0 && resetsKeyspace(pairs[port])
	if resets {
		pairs = slices.Delete(slices.Clone(pairs), port, port+1)
	}
	if change.Values, others, err = e.Config.Split(pairs, e.Session.Local()); err != nil {
		return change, nil, err
	}
	if resets {
		change.PortEvents = new(command.OwnKeyspaceEvents)
	} else if port >= 0 {
		change.PortEvents = new(change.Values[keptsettings.Events].Text)
		delete(change.Values, keptsettings.Events)
	}
	for _, pair := range config.Pairs(change.Values) {
		if _, kept := state.Values[pair[0]]; !kept && !state.Always {
			delete(change.Values, pair[0])
			others = append(others, pair)
		}
	}
	e.completeEviction(state, change.Values)
	return change, others, nil
}

// completeEviction adds to a rule for the cache the policy, and to a policy that evicts the rule, if the cluster does
// not keep that one yet. Otherwise some node could end up with two values that conflict.
func (e Env) completeEviction(state *keptsettings.State, values keptsettings.Values) {
	add := func(name string) {
		_, kept := state.Values[name]
		if _, given := values[name]; !kept && !given {
			values[name] = e.Config.Own()[name]
		}
	}
	if values[keptsettings.EvictKeys].Text != "" {
		add(keptsettings.Policy)
	}
	if policy, given := values[keptsettings.Policy]; given && policy.Text != "noeviction" {
		add(keptsettings.EvictKeys)
	}
}

// encode returns the call that logs a change by the client.
func (e Env) encode(change keptsettings.Change) [][]byte {
	if e.Session.Account != nil {
		change.By = e.Session.Account.User.Name
	}
	return change.Call()
}

// proposeChange logs a change like a write of the client, and waits until this node has applied it.
func (e Env) proposeChange(w *wire.Writer, change keptsettings.Change) (errText string) {
	reply := wire.NewCapture()
	p := command.NewProposal(reply)
	p.AddCall(0, e.encode(change))
	if e.Session.Standalone() {
		e.Client.Propose(p)
	} else {
		p.Forward = true
		e.Backend.Propose(p)
	}
	<-p.Done
	switch {
	case p.Outcome != command.Applied:
		return e.Client.Failure(writes.OutcomeText(p.Outcome, forwardingError(p.Err)))
	case reply.Err == "":
		w.Notes().Logged(audit.PositionOf(p, 1))
		return ""
	case reply.Err == errNotKept:
		return reply.Err
	}
	return errorText(config.ConflictError(strings.TrimPrefix(reply.Err, "ERR ")))
}

// forwardingError replaces an error that would tell the client to go to the leader, since any node takes the change.
func forwardingError(err error) error {
	if errors.Is(err, command.ErrNotLeader) {
		return command.ErrLeaderUnknown
	}
	return err
}

// view returns a keptsettings.View as JSON.
func (e Env) view() string {
	confirmed := e.Users.Barrier.Confirm(e.Session.Ctx)
	text, _ := json.Marshal(keptsettings.View{ // It has only strings and numbers.
		State: e.Keeper.KeptSettings(), Own: e.Config.Own(), Next: e.Config.Configured(), PortEvents: e.portEvents(),
		Waiting: e.Keeper.WaitingEdits(), Behind: !confirmed || e.Keeper.SettingsUndecided(),
	})
	return string(text)
}

func (e Env) portEvents() *string {
	if letters, set := e.Keyspace.OfCluster(); set {
		return &letters
	}
	return nil
}
