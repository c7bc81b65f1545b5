package liveimport

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/base/netio/psync"
)

// addIndexes defines the search indexes of a full sync. An index that the cluster refuses counts as a failed write,
// unless the import skips what is unsupported.
func (s *session) addIndexes(f *redisimport.File) error {
	commands, err := f.Indexes()
	switch {
	case err != nil && isReplica(&s.state):
		return fmt.Errorf("%w: the search indexes of the master: %w", errBlocked, err)
	case err != nil: // The import goes on, because "redoubt import --cut-over" asks the source for the definitions.
		s.skipIndex(fmt.Sprintf("%s: %s", psync.LossOfIndexes, err))
		return nil
	}
	return s.defineIndexes(commands)
}

// defineIndexes takes commands in which each FT.CREATE precedes the synonyms and aliases of its index.
func (s *session) defineIndexes(commands [][]string) error {
	var skipped []string // the FT.CREATE of the current index, if that is left out
	for _, words := range commands {
		var c redisimport.Call
		for _, word := range words {
			c.Args = append(c.Args, []byte(word))
		}
		if words[0] == "FT.CREATE" && s.state.SkipUnsupported {
			skipped = nil
			if err := s.rehearse(&c); err != nil {
				skipped = words
				s.skipIndex(fmt.Sprintf("the search index %.100q: %s", words[1], err))
			}
		}
		if skipped != nil && slices.Contains(words, skipped[1]) {
			continue
		}
		if err := s.addCopied(&c); err != nil {
			return err
		}
	}
	return nil
}

func (s *session) skipIndex(what string) {
	s.skipped.Skipped++
	s.skipped.FirstSkipped = cmp.Or(s.skipped.FirstSkipped, fmt.Sprintf("%.*s", obstacleRunesMax, what))
}

func (s *session) rehearse(c *redisimport.Call) error {
	trial := redisimport.Batch{DatabasesMax: 1, BytesMax: s.units.BytesMax}
	if err := trial.AddCall(c); err != nil {
		return err
	}
	return fsm.RehearseImport(trial.Body)
}
