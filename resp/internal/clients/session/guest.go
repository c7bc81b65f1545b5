package session

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/internal/base/config"
)

// OpenDiscovery is the setting that admits guests.
const OpenDiscovery = "sentinel-open-discovery"

// These bound the memory and the matching of patterns that a guest can cause. Sentinel has fewer and shorter events.
const (
	guestSubscriptionsMax = 64
	guestChannelBytesMax  = 64
)

// Guest reports whether the client may ask the Sentinel port for addresses although it has not logged in.
func (s *Session) Guest(cfg *config.Config) bool {
	return s.Sentinel() && !s.Authenticated && cfg.Bool(OpenDiscovery)
}

// GuestMay reports whether a call is open to a guest. None of these changes the cluster or shows data or other clients.
func (s *Session) GuestMay(spec *command.Spec, args [][]byte) bool {
	switch spec.Name {
	case "ping", "info", "role", "unsubscribe", "punsubscribe",
		"client|setname", "client|getname", "client|setinfo", "client|id", "client|capa", "client|no-touch",
		"sentinel|get-master-addr-by-name", "sentinel|master", "sentinel|masters", "sentinel|replicas",
		"sentinel|slaves", "sentinel|sentinels":
		return true
	case "client|tracking": // It is in the handshake of rueidis. BCAST would show the names of keys.
		return !command.HasWord(args, "bcast") && !command.HasWord(args, "redirect")
	case "subscribe", "psubscribe": // Only Sentinel's events are published at this port.
		tooLong := func(name []byte) bool { return len(name) > guestChannelBytesMax }
		return s.Subs.Total()+len(args[1:]) <= guestSubscriptionsMax && !slices.ContainsFunc(args, tooLong)
	}
	return false
}
