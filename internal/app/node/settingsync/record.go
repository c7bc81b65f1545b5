package settingsync

import (
	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/resp/auth"
)

// Store keeps a record across restarts.
type Store interface {
	LoadSettings(v any) error
	SaveSettings(v any) error
}

// record is what a restarted node must know before it has caught up.
type record struct {
	// Kept is set if the cluster keeps any settings.
	Kept bool `json:"kept"`
	// Unreported, if not nil, is the first report of a lone founder, which release 1.2.0 kept outside the log.
	Unreported keptsettings.Values `json:"unreported,omitzero"`

	// The other fields are set from level 19 on. Settings is that of auth.Remembered.
	Settings *keptsettings.State `json:"settings,omitempty"`
	// Users has the rules of the log's users as of the index UsersChanged.
	Users        map[string][]string `json:"users,omitempty"`
	UsersChanged uint64              `json:"users_changed,omitempty"`
	// OwnPassword is the hash of the configured requirepass that the log knows, or "".
	OwnPassword string `json:"own_password,omitempty"`
}

// usersMax limits a record. Of more users it has only the default one, and the others log in once the node has caught
// up.
const usersMax = 1000

func (s *Syncer) load() {
	if err := s.cfg.Store.LoadSettings(&s.stored); err != nil {
		s.cfg.Logger.Warn("the node does not know the cluster's password until it has caught up", "err", err)
		s.stored = record{Kept: true} // The file exists only if the cluster has kept settings at some time.
	}
	r := s.stored
	s.wasKept, s.wasAlways = r.Kept, r.Settings != nil
	if !s.wasAlways {
		return
	}
	s.last = &auth.Remembered{Settings: r.Settings}
	if users, err := acl.FromRules(r.Users); err == nil && r.UsersChanged != 0 {
		users.Changed = r.UsersChanged
		s.last.Users = users
	}
	s.editedOwn = !s.cfg.Settings.IsReplica() && r.OwnPassword != s.configured[keptsettings.Password].Text
}

// remember brings the record up to date.
func (s *Syncer) remember() error {
	state, users := s.state.Load(), s.cfg.Node.AppliedUsers()
	r := record{Kept: state != nil}
	if state != nil {
		if _, hasReported := state.Reports[s.cfg.Instance]; !hasReported {
			r.Unreported = s.stored.Unreported
		}
	}
	if state != nil && state.Always {
		r.Settings = &keptsettings.State{Values: state.Values.Only(keptsettings.Password), Access: state.Access}
		r.Settings.Access.RetiredOthers = nil
		r.UsersChanged = users.Changed
		r.OwnPassword = state.Reports[s.cfg.Instance].Given[keptsettings.Password].Text
	}
	if r.equals(s.stored) {
		return nil
	}
	if r.UsersChanged != 0 && len(users.All()) <= usersMax {
		r.Users = users.Rules()
	} else if r.UsersChanged != 0 {
		r.Users = map[string][]string{acl.DefaultName: users.Get(acl.DefaultName).Rules()}
	}
	err := s.cfg.Store.SaveSettings(r)
	if err == nil {
		s.stored = r
	}
	return err
}

func (r record) equals(other record) bool {
	if r.Settings != nil && other.Settings != nil {
		return r.Settings.Access.Index == other.Settings.Access.Index && r.UsersChanged == other.UsersChanged &&
			r.OwnPassword == other.OwnPassword && r.Settings.Values.Same(other.Settings.Values)
	}
	return r.Settings == other.Settings && r.Kept == other.Kept && (r.Unreported == nil) == (other.Unreported == nil)
}

// publish makes a change, and tells the server what now decides on logins.
func (s *Syncer) publish(change func()) {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	change()
	state := s.state.Load()
	s.cfg.Node.UpdateKept(auth.Kept{State: state, Last: s.last, TakesOwn: s.takesOwn(state), EditedOwn: s.editedOwn})
}

// takesOwn implements auth.Kept.TakesOwn. It holds for a replica, for a new node that is still copying the log, and
// while the node's edit of the password waits.
func (s *Syncer) takesOwn(state *keptsettings.State) bool {
	if s.cfg.Settings.IsReplica() || !s.wasAlways && !s.caughtUp.Load() {
		return true
	}
	return state != nil && s.caughtUp.Load() && state.Reports[s.cfg.Instance].Edits[keptsettings.Password] != ""
}

// settleOwnPassword ends auth.Kept.EditedOwn.
func (s *Syncer) settleOwnPassword() {
	s.publishing.Lock()
	edited := s.editedOwn
	s.publishing.Unlock()
	if edited {
		s.publish(func() { s.editedOwn = false })
	}
}
