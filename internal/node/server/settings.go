package server

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/redoubtdb/redoubt/cluster"
)

// sharedSettings returns the settings that the status compares between the members.
func (s *server) sharedSettings() map[string]cluster.Setting {
	plain, secret := s.cfg.Shared()
	if s.cfg.NodeTLS() { // Open connections hide a missing CA until the next election.
		secret["tls-ca-cert-file"] = s.keys.OwnAuthorities()
	}
	// Until the first ACL command each node has the users of its own configuration.
	secret["users"] = strings.Join(s.resp.UserLines(), "\n")
	out := make(map[string]cluster.Setting, len(plain)+len(secret))
	for name, value := range plain {
		setting := cluster.Setting{Value: value}
		if text := s.cfg.FileText(name); text != value {
			setting.FileText = text
		}
		out[name] = setting
	}
	out["notify-keyspace-events"] = cluster.Setting{Value: s.resp.KeyspaceEvents()}
	for name, value := range secret {
		if value != "" {
			hash := hmac.New(sha256.New, []byte(s.dir.Identity().ClusterID))
			hash.Write([]byte(value))
			value = hex.EncodeToString(hash.Sum(nil))
		}
		out[name] = cluster.Setting{Value: value, Secret: true}
	}
	return out
}
