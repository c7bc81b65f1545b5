package acl

// This file keeps the names of release 0.1.0 for the programs that use them.

// Deprecated: Use [SanitizeUnset].
const SanitizeUnsaid = SanitizeUnset

// Deprecated: Use [Permissions].
type Rights = Permissions

// Deprecated: Use [DenialRecorder].
type Witness = DenialRecorder

// Deprecated: Use [IsPasswordRule].
func AboutPassword(rule string) bool { return IsPasswordRule(rule) }

// Deprecated: Use [Restrict].
func Less(user, rules string) string { return Restrict(user, rules) }

// Deprecated: Use [Commands.Compile].
func (c *Commands) Rights(u *User) *Rights { return c.Compile(u) }

// Deprecated: Use [Permissions.AllowsChannel].
func (r *Permissions) Subscribes(channel string, isPattern bool) bool {
	return r.AllowsChannel(channel, isPattern)
}

// Deprecated: Use [Permissions.Unrestricted].
func (r *Permissions) Unlimited() bool { return r.Unrestricted() }

// Deprecated: Use [User.Authenticate].
func (u *User) Admits(password []byte, nodePass string) bool {
	return u.Authenticate(password, nodePass)
}

// Deprecated: Use [User.AcceptsAnyPassword].
func (u *User) Open(nodePass string) bool { return u.AcceptsAnyPassword(nodePass) }

// Deprecated: Use [Users.Resolve].
func (u *Users) Called(name string) (user *User, less bool) { return u.Resolve(name) }

// Deprecated: Use [Users.WithDefinition].
func (u *Users) Described(name string, words []string, d Defaults) (*Users, error) {
	return u.WithDefinition(name, words, d)
}
