package users

// ErrProtected is the reply to a client that protected mode rejects.
const ErrProtected = "DENIED Redoubt is running in protected mode because no password is set for the default user " +
	"(requirepass). In this mode connections are accepted from this machine only. To serve other machines set a " +
	"password, bind to an address that only they can reach, or, where the network is trusted, run with " +
	"'protected-mode no'."

// Protected reports whether only clients on this machine are served, because there is no password.
func (r *Registry) Protected() bool { return r.cfg.Bool("protected-mode") && r.Open() }
