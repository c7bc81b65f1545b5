package relay

import "slices"

// Only its user can cancel a batch, and the password of the application that has left may have changed. Any password of
// that user will do, so Cancellations remembers the newest one that a node has accepted. If that fails too, the
// cancellation is postponed until the user logs in again, and then precedes the writes of that login.

const (
	// loginsMax bounds the users whose logins are remembered, and loginBytesMax the command of one.
	loginsMax     = 1024
	loginBytesMax = 4 << 10
	// postponedMax bounds the cancellations that wait for a login. The oldest are dropped.
	postponedMax = 4096
)

// Login is a successful login of an application. The zero value stands for none.
type Login struct {
	Command string
	// Number is greater for each later login, even if that has the same Command.
	Number uint64
}

type postponed struct {
	Cancellation
	user string
}

// noteLogin remembers a login that a node has just accepted, and orders the cancellations that have waited for one.
func (f *Cancellations) noteLogin(user string, command []byte) {
	if len(command) > loginBytesMax {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.logins == nil {
		f.logins = make(map[string]Login)
	}
	if _, known := f.logins[user]; !known && len(f.logins) >= loginsMax {
		clear(f.logins)
	}
	f.loggedIn++
	f.logins[user] = Login{string(command), f.loggedIn}
	f.postponed = slices.DeleteFunc(f.postponed, func(p postponed) bool {
		if p.user == user {
			f.orderLocked(nil, p.scope, p.Cancellation)
		}
		return p.user == user
	})
}

// NewestLogin returns the last login of a user.
func (f *Cancellations) NewestLogin(user string) Login {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.logins[user]
}

// Postpone has cancellations from Next ordered again at their user's next login. The caller still has to finish them as
// Next says. If there is a newer login than the one that was tried, Postpone does nothing and returns false.
func (f *Cancellations) Postpone(cancellations []Cancellation, user string, tried Login) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.logins[user].Number > tried.Number {
		return false
	}
	for _, cancellation := range cancellations {
		cancellation.marked = nil // Ran counts a batch only once.
		f.postponed = append(f.postponed, postponed{cancellation, user})
	}
	f.postponed = slices.Delete(f.postponed, 0, max(0, len(f.postponed)-postponedMax))
	return true
}
