package configcmd

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp/internal/observe/audit"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/internal/request/writes"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// This file serves a cluster that keeps settings in its log (ADR 93).

func isKeepable(pair [2]string) bool { return config.IsKeepable(pair[0]) }

// keeps reports whether this node knows that the cluster keeps its settings, or knew it during its last run.
func (e Env) keeps() bool {
	return e.Keeper.KeptSettings() != nil || e.Keeper.SettingsUndecided()
}

// keepsNow is keeps for a command that would otherwise change this node alone. The cluster may have made its choice a
// moment ago, so the node catches up first.
func (e Env) keepsNow() bool {
	if e.Keeper.KeptSettings() == nil && (e.keeps() || e.Backend.Level() >= release.LevelKeptSettings) {
		e.Barrier.Wait(e.Session.Ctx)
	}
	return e.keeps()
}

// showKept takes the kept values of a reply to CONFIG GET from one state, which may be nil. Config gets the values of a
// change one after the other, so a reply from there alone could show half of a change.
func showKept(pairs [][2]string, state *keptsettings.State) {
	for i, pair := range pairs {
		if state != nil && isKeepable(pair) {
			s, _ := config.Lookup(pair[0]) // The client may have written the name in any case.
			pairs[i][1] = state.Values[s.Name].Text
		}
	}
}

// errNotKept is the reply of the state machine if the choice was undone ahead of a change.
var errNotKept = "ERR " + keptsettings.ErrNotKept.Error()

// setKept is CONFIG SET with a setting that the cluster keeps. It returns errNotKept if it has changed nothing for that
// reason.
func (e Env) setKept(w *wire.Writer, pairs [][2]string) (errText string) {
	if e.Keeper.KeptSettings() == nil {
		return role.ErrLoading
	}
	change, others, err := e.splitPairs(pairs)
	if err == nil {
		err = e.checkLimitAtFollower(change.Values)
	}
	if err != nil {
		return errorText(err)
	}
	if errText = e.proposeChange(w, change); errText != "" {
		return errText
	}
	for _, pair := range config.Pairs(change.Values) {
		e.Log.Info("setting changed for the cluster", "name", pair[0], "value", pair[1], "client", e.Session.Addr)
	}
	e.Keeper.AwaitEviction()
	if len(others) == 0 {
		return ""
	}
	if errText = e.setOwn(others); errText != "" { // The code ERR would tell the client that nothing was changed.
		return "UNKNOWN the settings that the cluster keeps were changed, but not the others: " + errText
	}
	return ""
}

// splitPairs checks all pairs, and returns the change for the log and the pairs for this node.
func (e Env) splitPairs(pairs [][2]string) (change keptsettings.Change, others [][2]string, err error) {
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
	return change, others, nil
}

// proposeChange logs a change like a write of the client, and waits until this node has applied it.
func (e Env) proposeChange(w *wire.Writer, change keptsettings.Change) (errText string) {
	if e.Session.Account != nil {
		change.By = e.Session.Account.User.Name
	}
	body, err := json.Marshal(change)
	if err != nil {
		return errorText(err)
	}
	reply := wire.NewCapture()
	p := command.NewProposal(reply)
	p.AddCall(0, [][]byte{[]byte(keptsettings.Call), body})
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
	case reply.Err == errNotKept || change.Op != keptsettings.OpSet:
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

// choose begins or ends the keeping of settings for "redoubt cluster config keep", which has compared the nodes.
func (e Env) choose(w *wire.Writer, request string) (errText string) {
	var asked keptsettings.Change
	err := json.Unmarshal([]byte(request), &asked)
	if err != nil || asked.Op != keptsettings.OpKeep && asked.Op != keptsettings.OpRelease {
		return "ERR " + keptsettings.ViewName + ` is changed with "redoubt cluster config keep"`
	}
	e.Barrier.Wait(e.Session.Ctx)
	if e.Backend.Level() < release.LevelKeptSettings {
		return role.ErrLoading
	}
	values, _, err := e.Config.Split(config.Pairs(asked.Values), e.Session.Local())
	if err != nil {
		return errorText(err)
	}
	if errText = e.proposeChange(w, keptsettings.Change{Op: asked.Op, Values: values}); errText == "" {
		e.Log.Info("the cluster's choice about its settings has changed", "kept", asked.Op == keptsettings.OpKeep,
			"client", e.Session.Addr)
	}
	return errText
}

// view returns a keptsettings.View as JSON.
func (e Env) view() string {
	confirmed := e.Barrier.Confirm(e.Session.Ctx)
	text, _ := json.Marshal(keptsettings.View{ // It has only strings and numbers.
		State: e.Keeper.KeptSettings(), Own: e.Config.Own(), Next: e.Config.AtNextStart(), PortEvents: e.portEvents(),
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
