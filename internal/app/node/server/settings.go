package server

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
)

// sharedSettings returns the settings that the status compares between the members.
func (s *server) sharedSettings() map[string]cluster.Setting {
	plain, secret := s.cfg.Shared()
	if s.cfg.NodeTLS() { // Open connections hide a missing CA until the next election.
		secret["tls-ca-cert-file"] = s.keys.OwnAuthorities()
	}
	// Until the first ACL command each node has the users of its own configuration.
	secret["users"] = strings.Join(s.resp.UserLines(), "\n")
	if state := s.keptSettings(); state != nil && state.Always { // The lines have requirepass, which is compared apart.
		secret["users"] = s.resp.Users().Digest()
	}
	out := make(map[string]cluster.Setting, len(plain)+len(secret))
	for name, value := range plain {
		setting := cluster.Setting{Value: value}
		if text := s.cfg.FileText(name); text != value {
			setting.FileText = text
		}
		out[name] = setting
	}
	for name, value := range secret {
		if value != "" {
			hash := hmac.New(sha256.New, []byte(s.dir.Identity().ClusterID))
			hash.Write([]byte(value))
			value = hex.EncodeToString(hash.Sum(nil))
		}
		out[name] = cluster.Setting{Value: value, Secret: true}
	}
	if node := s.opened.Load(); node != nil {
		describeKeepable(out, node.Machine(), s.cfg.IsReplica())
	}
	// The standalone port has a value of its own, so nodes can differ in this setting even if the cluster keeps it.
	out[keptsettings.Events] = cluster.Setting{Value: s.resp.KeyspaceEvents(), Lasts: out[keptsettings.Events].Lasts}
	return out
}

// describeKeepable leaves out the settings that the cluster keeps, in which a node differs only while it lags. To the
// node's own maxmemory it adds the size of the data.
func describeKeepable(settings map[string]cluster.Setting, m *fsm.Machine, isReplica bool) {
	state := m.KeptSettings()
	for _, name := range append(slices.Clip(keptsettings.Names), keptsettings.Password) {
		if _, kept := state.Kept(name); kept {
			delete(settings, name)
			continue
		}
		setting := settings[name]
		setting.Lasts = state != nil && state.Always
		setting.OfReplica = setting.Lasts && isReplica
		if name == keptsettings.MaxMemory {
			setting.DataBytes = m.Memory()
		}
		settings[name] = setting
	}
}

// comparableSettings returns those of sharedSettings that a metric may show. A witness need not agree in them, and a
// node that is loading does not know yet which the cluster keeps.
func (s *server) comparableSettings() map[string]string {
	if s.cfg.Bool("witness") || !(settingsNode{s: s}).CaughtUp() {
		return nil
	}
	values := map[string]string{}
	for name, setting := range s.sharedSettings() {
		if !setting.Secret {
			values[name] = setting.Value
		}
	}
	return values
}
