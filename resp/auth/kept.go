package auth

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// Kept is what a node knows of its cluster's password (ADR 26). With the zero value the node goes by its own.
type Kept struct {
	// State is that of the log, and may be nil.
	State *keptsettings.State
	// Last, unless it is nil, is what the node knew during its last run. A restarted node begins with its last snapshot,
	// which may predate the password. So Last takes the place of whatever is older.
	Last *Remembered
	// TakesOwn lets the node accept its own requirepass beside the cluster's, unless the cluster has retired it.
	TakesOwn bool
	// EditedOwn is set from a start with another requirepass until the log knows of that. Meanwhile the node accepts only
	// the new one, because the edit may be the answer to a leak.
	EditedOwn bool
}

// Remembered is the part of the log that decides on logins.
type Remembered struct {
	// Users is nil if the log had none.
	Users *acl.Users
	// Settings has only the password, if the cluster kept it, and Access.
	Settings *keptsettings.State
}

// resolve returns the users with which clients log in, and the hash of the requirepass that is in effect.
func (k Kept) resolve(users *acl.Users, own string) (logins *acl.Users, requirePass string) {
	state := k.State
	if last := k.Last; last != nil {
		if last.Users != nil && last.Users.Changed > users.Changed {
			users = last.Users
		}
		if state == nil || last.Settings.Access.Index > state.Access.Index {
			state = last.Settings
		}
	}
	password, isKept := state.Kept(keptsettings.Password)
	if !isKept {
		return users.WithDefault(users.Get(acl.DefaultName).Resolved(own)), own
	}
	u := *users.Get(acl.DefaultName).Resolved(password.Text)
	switch {
	case own == "" || slices.Contains(u.Passwords, own) || state.Access.HasRetired(own):
	case u.NoPass || k.EditedOwn: // A node whose configuration has a password is never open.
		u.NoPass, u.Passwords = false, []string{own}
	case k.TakesOwn:
		u.Passwords = append(slices.Clip(u.Passwords), own)
	}
	return users.WithDefault(&u), password.Text
}
