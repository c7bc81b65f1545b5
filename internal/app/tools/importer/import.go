package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient"
	"github.com/redoubtdb/redoubt/internal/app/tools/unconfirmed"
	"github.com/redoubtdb/redoubt/internal/base/netio/certreload"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
)

// Options correspond to the flags of "redoubt import", whose help explains them.
type Options struct {
	Replace, Merge, SkipUnsupported, DryRun bool
	// These accept a loss, which would otherwise make the import fail.
	LoseRecentWrites, LoseSampleTimes, LoseEvictedKeys, AllowWritableSource bool
	// The remaining options are for a source that is a running Redis. LoseFailedWrites also applies to an AOF.
	RemoveAllData                             bool
	CutOver, LoseFailedWrites, LeaveSentinels bool
	MaxPause                                  time.Duration
	SourceFiles                               certreload.Paths // for a rediss:// source
	SourceServerName                          string           // the name in the source's certificate, if not its host
}

// MaxPauseDefault is the default of Options.MaxPause.
const MaxPauseDefault = 10 * time.Second

// importer holds the state of one import.
type importer struct {
	*clusterclient.Admin
	ui          *terminal.UI
	opts        Options
	unsupported unsupportedItems
	databases   int
	// sharded says whether the cluster has shards.
	sharded bool
	// level is the cluster's level, or 0 if the cluster did not tell it. The level is a version number for the cluster
	// as a whole, which rises only when all nodes support the higher number (ADR 28). It decides which features are on,
	// and so which types of values can be imported.
	level  uint32
	limits targetLimits
	sender *sender
	// givenUp describes the source's writes that have failed in the cluster, if --lose-failed-writes has let the import
	// go on without them. Run prints it as a warning at the end.
	givenUp string

	lossesMu sync.Mutex
	losses   []string // the first few things that the source has and the cluster will lack
}

// Run imports a source, which is a path, "-" for standard input, or the address of a running Redis.
func Run(ctx context.Context, a *clusterclient.Admin, ui *terminal.UI, source string, o Options) error {
	im := &importer{Admin: a, ui: ui, opts: o}
	err := im.run(ctx, normalizeSource(source))
	if im.givenUp != "" {
		ui.Warnf("%s", im.givenUp)
	}
	if err != nil {
		return err
	}
	return im.checkComplete()
}

// newSender returns a sender that follows the import's options.
func (im *importer) newSender(ctx context.Context) *sender {
	s := newSender(ctx, im.Admin, im.ui)
	s.keepsLibraries, s.onLoss = im.opts.Merge, func(what string) { im.recordLoss(what) }
	return s
}

func (im *importer) run(ctx context.Context, source string) error {
	switch o := im.opts; {
	case o.MaxPause <= 0:
		return errors.New("--max-pause must be positive")
	case strings.Contains(source, "://"):
		return im.runLive(ctx, source)
	case o.CutOver:
		return errors.New("--cut-over is for a running Redis, not for a file")
	}
	return im.runFile(ctx, source)
}

// warnIfUnconfirmed prints the warnings that are stored in the files. A backup or export of Redoubt has such a warning
// if it was taken from a node that no leader had confirmed to be up to date. The file may then lack the latest writes.
func (im *importer) warnIfUnconfirmed(in *dump) {
	for _, f := range in.files {
		head, _ := f.Peek(peekBytes) // An error will recur, and be reported, when the file is read.
		for _, text := range unconfirmed.InFile(head) {
			im.ui.Warnf("%s", text)
		}
	}
}

func (im *importer) runFile(ctx context.Context, path string) error {
	in, err := openDump(path)
	if err != nil {
		return err
	}
	defer in.Close()
	if len(in.files) <= 1 && in.isEmpty() {
		return fmt.Errorf("%s is empty; nothing was sent", describePath(path))
	}
	if err := im.checkTarget(ctx); err != nil {
		return err
	}
	checkEvictions, err := im.watchEvictions(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(in.files, (*dumpFile).writerPassesShortNumbers) {
		im.warnScriptNumbers()
	}
	im.warnIfUnconfirmed(in)
	start, room := time.Now(), im.surveyMemory(ctx)
	im.sender = im.newSender(ctx)
	defer im.sender.close()
	var done *redisimport.File
	var replayed [][]string // the commands that define the search indexes of an AOF
	if in.aof {
		done, replayed, err = im.importAOF(ctx, in, room)
	} else if err = im.validateRDB(ctx, in, room); err == nil {
		done, err = im.send(in.files[0], in.size())
	}
	if done == nil || err != nil && im.opts.DryRun {
		im.ui.Progress.End()
		return fmt.Errorf("import %s: %w; nothing was sent", path, err)
	}
	keys := done.Keys
	finished := im.sender.finish() // Even if the file is damaged, send the keys that came before the damage.
	im.ui.Progress.End()
	switch {
	case finished != nil:
		return fmt.Errorf("import %s: %w; %d keys were read, the last %d commands may not have been applied", path, finished, keys, im.sender.unconfirmed())
	case err != nil:
		return fmt.Errorf("import %s: %w; the %d keys before it are in the cluster", path, err, keys)
	}
	im.defineIndexesOfFile(ctx, append(replayed, indexesIn(done, im.noteLoss)...))
	im.report(im.ui.Out, done, time.Since(start))
	if im.opts.DryRun {
		im.ui.Printf("not imported: users, because a file has none; the cluster keeps its own")
		return nil
	}
	return checkEvictions()
}

// checkTarget fails if the cluster has keys and the user has given neither --replace nor --merge.
func (im *importer) checkTarget(ctx context.Context) error {
	keyspace, err := im.surveyTarget(ctx)
	if err == nil && keyspace != "" && !im.opts.Replace && !im.opts.Merge {
		return errors.New("the cluster holds data: use --replace or --merge to decide which value wins if a key already exists")
	}
	return err
}

// surveyTarget asks the cluster how many databases it has, what its level of features is, and whether it has shards. It
// stores the answers in im. It returns a text that counts the keys of all shards, or "" if the cluster has no keys.
func (im *importer) surveyTarget(ctx context.Context) (keyspace string, err error) {
	leader, err := im.LeaderAddr(ctx)
	if err != nil {
		return "", err
	}
	v, err := im.Inspect(ctx, leader, "CONFIG", "GET", "databases")
	im.databases = 1
	if len(v.Elems) == 2 {
		im.databases, err = strconv.Atoi(v.Elems[1].Str)
	}
	if err != nil {
		return "", err
	}
	if st, err := im.Status(ctx, leader); err == nil {
		im.level = uint32(st.Level)
	}
	im.limits = im.surveyLimits(ctx, leader)
	return im.keyspace(ctx)
}

func (im *importer) keyspace(ctx context.Context) (string, error) {
	shards, err := clusterclient.FetchSlotMap(ctx, im.Admin)
	if err != nil {
		return "", err
	}
	im.sharded = shards.Sharded()
	return shards.Keyspace(ctx)
}
