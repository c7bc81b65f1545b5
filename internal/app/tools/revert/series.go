package revert

import (
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/tools/content"
	"github.com/redoubtdb/redoubt/internal/app/tools/seriesrules"
	"github.com/redoubtdb/redoubt/internal/base/contract/seriesinfo"
)

// linksOf returns the compaction rules of a time series: its rules to other series, and the series from which it gets
// samples. The result is empty if the key is not a series, or does not exist in the replayed state that is given.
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

// noteLinks adds to s.linked every series that shares a compaction rule with a chosen series. m is the whole state of a
// shard at one end of the window.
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

// addRules completes the payload of a time series. DUMP leaves out the series' compaction rules and their open buckets,
// which hold the aggregates that are not finished yet. addRules puts both into the payload, so that one RESTORE brings
// back both the samples and the rules.
//
// With shards, both series of a rule must be in one slot. addRules leaves out the rules for which that is not so, and
// returns them.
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
