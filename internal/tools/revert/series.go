package revert

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
	"github.com/redoubtdb/redoubt/internal/tools/content"
	"github.com/redoubtdb/redoubt/internal/tools/seriesrules"
)

// linksOf returns the rules of a key that are in force. A key that is no series, or not this shard's, has none.
func linksOf(from content.Server, key fsm.ChangedKey) (none seriesinfo.Links, _ error) {
	replies, err := from.Pipeline(key.DB, [][]string{{"TS.INFO", key.Name}})
	if err != nil || replies[0].IsError() {
		return none, err
	}
	return seriesrules.ParseLinks(replies[0])
}

func otherEnds(db int, links seriesinfo.Links) (keys []fsm.ChangedKey) {
	for _, rule := range links.Rules {
		keys = append(keys, fsm.ChangedKey{DB: db, Name: rule.Destination})
	}
	if links.Source != nil {
		keys = append(keys, fsm.ChangedKey{DB: db, Name: *links.Source})
	}
	return keys
}

// noteLinks finds the other ends of the rules of the chosen series in a shard's whole state.
func (s *survey) noteLinks(m *fsm.Machine) error {
	var series []fsm.ChangedKey
	m.ForEachKey(func(k fsm.KeyInfo) {
		if k.Type == seriesinfo.TypeName && s.chosen.Chooses(k.DB, k.Key) {
			series = append(series, fsm.ChangedKey{DB: k.DB, Name: k.Key})
		}
	})
	server := content.OnMachine(m)
	for _, key := range series {
		links, err := linksOf(server, key)
		if err != nil {
			return inKey(key.Name, err)
		}
		for _, other := range otherEnds(key.DB, links) {
			s.linked[other] = true
		}
	}
	return nil
}

// addRules puts the rules of a series, which DUMP leaves out, and their open buckets into its payload. So they come
// back in the same step as the samples. It returns the rules that shards cannot have.
func (c *change) addRules(from content.Server, sharded bool) (lost []seriesinfo.Rule, _ error) {
	links, err := linksOf(from, c.ChangedKey)
	if err != nil {
		return nil, err
	}
	links.Rules = slices.DeleteFunc(links.Rules, func(rule seriesinfo.Rule) bool {
		crosses := sharded && seriesrules.Crosses(c.Name, rule.Destination)
		if crosses {
			lost = append(lost, rule)
		}
		return crosses
	})
	payload, err := redisimport.WithLinks([]byte(c.payload), links)
	c.payload = string(payload)
	return lost, err
}
