package config

import (
	"slices"
	"strings"

	"github.com/redoubtdb/redoubt/internal/base/contract/cachekeys"
)

func parseCacheKeys(old *value, args []string) (*value, error) {
	if old != nil && len(args) > 0 {
		args = slices.Concat(old.words, args)
	}
	rule, err := cachekeys.Parse(args...)
	if err != nil {
		return nil, badValue(err.Error())
	}
	return &value{text: rule.String(), words: strings.Fields(rule.String())}, nil
}

// evictionConflict refuses a policy that would evict other keys than those which were named.
func evictionConflict(vals []*value) string {
	keys, policy := vals[byName[cachekeys.Setting].index], vals[byName["maxmemory-policy"].index]
	return cachekeys.Conflict(keys.text, policy.text)
}

func (c *Config) checkEviction() string { return evictionConflict(c.values()) }
