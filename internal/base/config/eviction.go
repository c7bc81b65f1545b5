package config

import (
	"errors"
	"fmt"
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

// CacheDoubts describes the words of maxmemory-evict-keys that may not mean what the operator thinks.
func (c *Config) CacheDoubts() []string { return c.DoubtsOf(c.String(cachekeys.Setting)) }

// DoubtsOf is CacheDoubts for any value of the setting. It leaves an invalid one to Set.
func (c *Config) DoubtsOf(text string) []string {
	rule, _ := cachekeys.Parse(strings.Fields(text)...)
	return rule.Doubts(int(c.Int("databases")))
}

// CacheRule returns the rule by which the node evicts. That is none while maxmemory-evict-keys has a doubtful word.
func (c *Config) CacheRule() string {
	if rule := c.String(cachekeys.Setting); len(c.DoubtsOf(rule)) == 0 {
		return rule
	}
	return ""
}

// CacheWarnings returns CacheDoubts with their effect, and a warning if the rule is the sum of several files. People
// expect a later file to replace the rule of an earlier one, as it does for other settings.
func (c *Config) CacheWarnings() []string {
	warnings := c.CacheDoubts()
	if len(warnings) > 0 {
		warnings = append(warnings, cachekeys.Setting+" evicts nothing until its doubtful words are corrected, so "+
			"writes get OOM once the memory is full")
	}
	_, cell := c.mustLookup(cachekeys.Setting)
	if own := cell.val.Load(); len(own.sources) > 1 && own.text == cell.inEffect().text {
		warnings = append(warnings, fmt.Sprintf("the lines of %s in %s add up to `%s`; to replace the earlier ones, "+
			"put the line `%[1]s \"\"` in front of the later ones, and to keep all, write them into one file",
			cachekeys.Setting, strings.Join(own.sources, " and "), own.text))
	}
	return warnings
}

// CheckCache returns CacheDoubts as an error. A start only warns of them, so that no upgrade keeps a node down. But
// such a rule evicts nothing, so a check of the configuration fails.
func (c *Config) CheckCache() error {
	if doubts := c.CacheDoubts(); len(doubts) > 0 {
		return errors.New(strings.Join(doubts, "\n"))
	}
	return nil
}
