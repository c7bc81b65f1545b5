package checks

import (
	"sync"

	"github.com/redoubtdb/redoubt/fsm/acl"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/resp/auth"
	"github.com/redoubtdb/redoubt/resp/internal/clients/session"
	"github.com/redoubtdb/redoubt/resp/internal/features/users"
	"github.com/redoubtdb/redoubt/resp/internal/request/batch"
)

// Author implements command.Author for the proposal of a connection, which has one at a time. A session may change
// while its proposal waits, so the Author has copies of what it needs.
type Author struct {
	registry *users.Registry
	user     *acl.User
	// restricted is set if the calls were encoded with the user's name, where the log needs that.
	restricted bool
	items      []batch.Item

	mu   sync.Mutex
	left bool
}

// Sign makes a the author of a proposal for some items of a session. The items must stay as they are until the proposal
// has ended, or Leave has been called.
func (a *Author) Sign(p *command.Proposal, r *users.Registry, s *session.Session, items []batch.Item) {
	a.registry, a.user, a.restricted, a.items = r, s.Account.User, s.Rights != nil, items
	p.Author = a
}

// Leave is for a connection that ends before its proposal. That proposal is then not forwarded any more.
func (a *Author) Leave() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.left = true
}

// Revoked implements command.Author.
func (a *Author) Revoked() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left {
		return true
	}
	now := a.registry.Accounts().ByName[a.user.Name]
	if now == nil || !auth.SameUser(a.user, now.User) {
		return true
	}
	rights := now.Rights()
	for i := 0; i < len(a.items) && !rights.Unrestricted(); i++ {
		if it := &a.items[i]; it.Kind != batch.Answered && it.Kind != batch.Failed && !it.StandsIn && a.forbids(rights, it) {
			return true
		}
	}
	return false
}

func (a *Author) forbids(rights *acl.Permissions, it *batch.Item) bool {
	for c := range it.Calls {
		if rights.CheckIn(c.DB, c.Spec, c.Args).Reason != acl.Allowed || !a.restricted && users.IsCheckedInLog(c.Spec, c.Args) {
			return true
		}
	}
	return false
}
