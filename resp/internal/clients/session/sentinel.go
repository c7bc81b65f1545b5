package session

import "github.com/redoubtdb/redoubt/fsm/command"

// sentinelPortCommands lists the commands of the Sentinel port. Listing a container allows all its subcommands. The
// CLIENT subcommands are there because libraries set up Sentinel connections like data connections, even with tracking.
var sentinelPortCommands = map[string]bool{
	"auth": true, "hello": true, "info": true, "ping": true, "role": true, "quit": true, "reset": true,
	"sentinel": true, "subscribe": true, "psubscribe": true, "unsubscribe": true, "punsubscribe": true,
	"client|caching": true, "client|capa": true, "client|getname": true, "client|getredir": true, "client|help": true,
	"client|id": true, "client|info": true, "client|list": true, "client|no-evict": true, "client|no-touch": true,
	"client|reply": true, "client|setinfo": true, "client|setname": true, "client|tracking": true,
	"client|trackinginfo": true,
}

// OnSentinelPort reports whether a command is served at the Sentinel port.
func OnSentinelPort(spec *command.Spec) bool {
	return sentinelPortCommands[spec.Name] || spec.Parent != nil && sentinelPortCommands[spec.Parent.Name]
}

// Usage classifies a client of a data port by the commands that it has sent.
type Usage uint8

const (
	usageUnknown  Usage = iota
	usageSentinel       // SENTINEL, and no command that a Sentinel lacks
	usageData
)

// Note takes a command of the client into account.
func (u *Usage) Note(spec *command.Spec) {
	if *u != usageData {
		u.note(spec)
	}
}

func (u *Usage) note(spec *command.Spec) {
	if spec.Parent != nil {
		spec = spec.Parent
	}
	switch {
	case spec.Name == "sentinel":
		*u = usageSentinel
	case !sentinelPortCommands[spec.Name]:
		*u = usageData
	}
}

// AnswersAsSentinel reports whether the client takes this node for a Sentinel. StackExchange.Redis asks INFO whether it
// is one.
func (s *Session) AnswersAsSentinel() bool { return s.Sentinel() || s.Usage == usageSentinel }
