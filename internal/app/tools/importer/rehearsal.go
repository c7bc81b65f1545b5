package importer

import (
	"context"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

// rehearse runs a command that defines a search index or a function library on an empty state machine in this process,
// and returns the command's error. So a dry run learns whether the cluster would refuse the definition, without sending
// it.
func rehearse(args [][]byte) error {
	units := redisimport.Batch{DatabasesMax: 1, BytesMax: 1 << 30}
	if err := units.Add(args); err != nil {
		return err
	}
	return fsm.RehearseImport(units.Body)
}

// rehearseIndex tries an FT.CREATE on an empty state machine in this process. Any other command passes.
func rehearseIndex(words []string) error {
	if words[0] != "FT.CREATE" {
		return nil
	}
	args := argsOf(words...)
	args[0] = []byte("FT._CREATEIFNX") // This is the internal form of FT.CREATE, which each shard runs.
	return rehearse(args)
}

// rehearseIndexes records a loss for each search index that the cluster would refuse.
func (im *importer) rehearseIndexes(commands [][]string) {
	for _, words := range commands {
		if err := rehearseIndex(words); err != nil {
			im.noteLoss("a search index would not be copied: %s; the command is %q", err.Error(), words)
		}
	}
}

// rehearseSource tries to create the search indexes and function libraries of a running source on an empty
// state machine in this process. It records a loss for each that the cluster would refuse, and for protected keys.
func (im *importer) rehearseSource(ctx context.Context, source *sourceMasters) error {
	indexes, err := im.readIndexes(ctx, source)
	if err != nil {
		return err
	}
	im.rehearseIndexes(indexes)
	// The error is ignored, because its two usual causes need no report here. A Redis before 7.0 refuses the request,
	// but has no libraries to try. And if the source's masters have different versions of a library, checkRelay has
	// already found that problem.
	libraries, _ := source.libraries(ctx)
	for _, name := range slices.Sorted(maps.Keys(libraries)) {
		if err := rehearse(argsOf("FUNCTION", "LOAD", libraries[name])); err != nil {
			im.noteLoss("the library %q would not load: %s", name, err.Error())
		}
	}
	return im.surveyProtection(ctx, source)
}
