package configcmd

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/config"
	"github.com/redoubtdb/redoubt/internal/base/contract/callnotes"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/release"
	"github.com/redoubtdb/redoubt/resp/internal/replication/role"
	"github.com/redoubtdb/redoubt/resp/wire"
)

// The log has only the hash of requirepass (ADR 26). A node knows the password itself if its configuration or a client
// has told it.

func isPassword(pair [2]string) bool { return strings.EqualFold(pair[0], keptsettings.Password) }

// hashMark begins the value that stands for a password which the node does not know, as in a rule of ACL SETUSER. An
// empty value would not do, because some tools write back all that they have read.
const hashMark = "#"

// showPassword returns the reply to CONFIG GET requirepass, given the node's own value.
func (e Env) showPassword(own string) string {
	u := e.Users.Default()
	hash, isKept := e.Keeper.KeptSettings().Kept(keptsettings.Password)
	switch {
	case !isKept && !e.Config.StandsIn(), slices.Contains(u.Passwords, acl.HashOrNone(own)):
		return own
	case slices.Contains(u.Passwords, hash.Text):
		return hashMark + hash.Text
	case isKept && len(u.Passwords) > 0:
		return hashMark + u.Passwords[0]
	}
	return ""
}

// parsePassword returns the hash for a value of CONFIG SET, and whether that value came from showPassword.
func (e Env) parsePassword(state *keptsettings.State, value string) (hash string, isHash bool) {
	hash, isHash = strings.CutPrefix(value, hashMark)
	if isHash && (slices.Contains(e.Users.Default().Passwords, hash) || state.Access.HasRetired(hash)) {
		return hash, true
	}
	return acl.HashOrNone(value), false
}

// setsClustersPassword reports whether CONFIG SET requirepass is meant for the cluster. In Redis's usual setup a
// replica has a password of its own, so a client that takes such a node for a replica changes only that. The value that
// stands for the cluster's password must not become a replica's own, or the hash would log clients in.
func (e Env) setsClustersPassword(state *keptsettings.State, value string) bool {
	_, isHash := e.parsePassword(state, value)
	isReplica := e.Config.IsReplica() && !e.Config.StandsIn() && !e.Session.Standalone() && !e.Backend.Leading()
	return state.Always && (!isReplica || isHash)
}

// setPasswordByHash is CONFIG SET of config.ClusterPasswordName.
func (e Env) setPasswordByHash(w *wire.Writer, hash string) (errText string) {
	if _, err := acl.Default().With([]string{hashMark + hash}, acl.Defaults{}); err != nil && hash != "" {
		return errorText(config.Refusal(config.ClusterPasswordName, "it takes a hash as ACL LIST shows it, without the #"))
	}
	keeps := e.keepsAnyNow()
	if e.Keeper.SettingsUndecided() {
		return role.ErrLoading
	}
	if state := e.Keeper.KeptSettings(); !keeps || state == nil || !state.Always {
		return errorText(config.Refusal(config.ClusterPasswordName, "this cluster keeps no password in its log"))
	}
	if errText = e.Users.PrepareChange(e.Session, "config", "set"); errText != "" {
		return e.Client.Failure(errText)
	}
	return e.setPassword(w, hash)
}

func (e Env) setPassword(w *wire.Writer, hash string) (errText string) {
	if errText = e.Users.Seed(e.Session.Ctx); errText != "" { // The configured users may override requirepass.
		return e.Client.Failure(errText)
	}
	call := e.encode(keptsettings.Change{Op: keptsettings.OpSet, Values: keptsettings.Values{keptsettings.Password: {Text: hash}}})
	var at callnotes.Position
	if e.Session.Standalone() {
		errText, at = e.Users.ProposeBy(e.Session.Ctx, e.Client.Propose, call)
	} else {
		errText, at = e.Users.Propose(e.Session.Ctx, call)
	}
	if errText != "" {
		return e.Client.Failure(errText)
	}
	w.Notes().Logged(at)
	e.Log.Info("setting changed for the cluster", "name", keptsettings.Password, "client", e.Session.Addr)
	return ""
}

// checkOwnPassword refuses a value of requirepass for this node alone that would not have the effect that a client
// expects.
func (e Env) checkOwnPassword(pairs [][2]string) error {
	i := slices.IndexFunc(pairs, isPassword)
	if i < 0 || pairs[i][1] == e.Config.String(keptsettings.Password) {
		return nil
	}
	state, hash := e.Keeper.KeptSettings(), acl.HashOrNone(pairs[i][1])
	_, isKept := state.Kept(keptsettings.Password)
	u := e.Users.Accounts().Users.Get(acl.DefaultName)
	var why string
	switch {
	case isKept && state.Access.HasRetired(hash):
		why = "the cluster has retired this password, so a replica does not take it: set it at the master"
	case isKept:
	case e.Session.Standalone() && e.Backend.Level() < release.LevelOneConfiguration && !e.Config.StandsIn():
		why = "it would change only one node until the upgrade is final: use ACL SETUSER default resetpass >PASSWORD"
	case !u.NodePass && !slices.Contains(u.Passwords, hash): // In a rotation the setting moves between two passwords.
		why = "the default user has its own cluster-wide passwords: change them with ACL SETUSER"
	}
	if why == "" {
		return nil
	}
	return config.Refusal(keptsettings.Password, why)
}
