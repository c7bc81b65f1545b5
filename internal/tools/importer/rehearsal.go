package importer

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
)

// rehearse runs a definition on an empty state machine. So a dry run learns whether the cluster would refuse it.
func rehearse(args [][]byte) error {
	r := &replay{machine: fsm.New(), units: redisimport.Batch{DatabasesMax: 1, BytesMax: 1 << 30}}
	if err := errors.Join(r.begin(1), r.units.Add(args), r.flush()); err != nil {
		return err
	}
	if result := r.machine.Import(); result.Failed > 0 {
		return errors.New(result.Failure)
	}
	return nil
}

// rehearseIndexes takes the place of defineIndexes in a dry run.
func (im *importer) rehearseIndexes(commands [][]string) {
	for _, words := range commands {
		if words[0] != "FT.CREATE" {
			continue
		}
		args := argsOf(words...)
		args[0] = []byte("FT._CREATEIFNX") // This is what each shard runs.
		if err := rehearse(args); err != nil {
			im.noteLoss("a search index would not be copied: %s; the command is %q", err.Error(), words)
		}
	}
}

// rehearseLibrary is a redisimport.Sink that discards keys and tries libraries of functions.
func rehearseLibrary(c *redisimport.Call) error {
	if string(c.Args[0]) != "FUNCTION" {
		return nil
	}
	return rehearse(c.Args)
}

// rehearseSource tries the indexes and libraries of a running source.
func (im *importer) rehearseSource(ctx context.Context, source *sourceMasters) {
	im.rehearseIndexes(im.readIndexes(ctx, source))
	libraries, _ := source.libraries(ctx) // A Redis before 7.0 has none, and checkRelay names conflicts.
	for _, name := range slices.Sorted(maps.Keys(libraries)) {
		if err := rehearse(argsOf("FUNCTION", "LOAD", libraries[name])); err != nil {
			im.noteLoss("the library %q would not load: %s", name, err.Error())
		}
	}
}
