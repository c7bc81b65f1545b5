package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redoubtdb/redoubt/fsm"
	"github.com/redoubtdb/redoubt/fsm/command"
	"github.com/redoubtdb/redoubt/fsm/redisimport"
	"github.com/redoubtdb/redoubt/internal/app/clusterclient/errcode"
	"github.com/redoubtdb/redoubt/internal/app/tools/walker"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/resp"
)

const (
	// These are the import rates of a cluster on modest hardware, used to estimate the duration.
	copyKeysPerSecond  = 50_000
	copyBytesPerSecond = 50 << 20
)

// comparedSettings are the settings that a dry run compares between the source and the cluster, because clients would
// notice a difference in them.
var comparedSettings = []string{"maxmemory", "maxmemory-policy", "notify-keyspace-events", "timeout", "proto-max-bulk-len"}

// checkSource implements --dry-run for a running Redis, and fails if anything would stop the import. relayed says
// whether the import would be a relay.
//
// checkSource changes no data or settings in the source or the cluster. Its one side effect is on the source's
// Sentinels, and only if relayed is false. To test whether the Sentinels can reach the cluster, checkSource tells them
// to monitor the cluster's nodes for a moment, under temporary master names.
func (im *importer) checkSource(ctx context.Context, s *liveSource, relayed bool) error {
	source, err := im.openMasters(ctx, s)
	if err != nil {
		return err
	}
	defer source.Disconnect()
	leader, err := im.LeaderAddr(ctx)
	if err != nil {
		return err
	}
	var problems []string
	var c *sourceConn
	for _, m := range source.Masters {
		if c, err = source.conn(ctx, m.Addr); err != nil {
			return err
		}
		sizes, err := c.Sizes()
		if err != nil {
			im.ui.Warnf("its keys could not be counted: %s", err.Error())
		}
		im.printServer(c, sizes)
		problems = append(problems, im.findProblems(ctx, c, sizes, leader)...)
		if err := im.findForeignKeys(ctx, c); err != nil {
			im.ui.Printf("the types of its keys could not be checked: %s", err.Error())
		}
	}
	// A user may be denied PSYNC although the server has it. Asking for it makes a server before Redis 7 dump its data,
	// so that is done only where the answer is known to matter.
	scanned := c.lacksPsync() || (c.HiddenFrom > 0 || c.isKeyDB()) && s.refusesReplicas(ctx)
	if scanned {
		if err := im.checkScannable(ctx, source); err != nil {
			problems = append(problems, err.Error())
		}
	} else if relayed {
		im.noteDumpLosses(c)
	} else if c.mayDifferInSeries() && !s.refusesReplicas(ctx) {
		im.noteUncheckedSeries()
	}
	if err := cmp.Or(im.checkSourceSeries(ctx, source), im.checkUnsupported()); err != nil {
		problems = append(problems, err.Error())
	}
	if err := im.checkSourceFits(ctx, source); err != nil {
		problems = append(problems, err.Error())
	}
	if err := im.checkStart(ctx, s, c, leader); err != nil {
		problems = append(problems, err.Error())
	}
	if relayed {
		problems = append(problems, im.checkRelay(ctx, source, c)...)
	} else {
		im.noteIncrements(c)
		problems = append(problems, im.checkMaster(ctx, s, c.lacksPsync())...)
	}
	for _, name := range comparedSettings {
		v, err := im.Inspect(ctx, leader, "CONFIG", "GET", name)
		switch there := c.words("CONFIG", "GET", name); {
		case err != nil || len(v.Elems) != 2 || len(there) != 2:
			im.ui.Printf("the setting %s could not be compared", name)
		case there[1] != v.Elems[1].Str:
			im.ui.Printf("differs: %s is %q on the source and %q on the cluster", name, there[1], v.Elems[1].Str)
		}
	}
	if err := im.rehearseSource(ctx, source); err != nil {
		return err
	}
	if scanned {
		if err := im.noteHiddenAliases(ctx, source); err != nil {
			return err
		}
	}
	im.reportLeftBehind(ctx, c, leader)
	for _, p := range problems {
		im.ui.Printf("REFUSED: %s", p)
	}
	if len(problems) == 1 {
		return fmt.Errorf("1 problem prevents an import from %s", s.addr())
	}
	if len(problems) > 1 {
		return fmt.Errorf("%d problems prevent an import from %s", len(problems), s.addr())
	}
	if err := im.refuseLosses(); err != nil {
		return err
	}
	im.ui.Printf("nothing stands in the way")
	return nil
}

// checkStart is part of a dry run. It makes the checks with which a real import would begin, such as whether another
// import is running and whether the cluster holds data. c is a connection to any master of the source.
func (im *importer) checkStart(ctx context.Context, s *liveSource, c *sourceConn, leader string) error {
	info, err := im.replication(ctx)
	if err != nil {
		return err
	}
	if info["role"] == "slave" {
		return cmp.Or(im.checkSameSource(ctx, s, info), im.checkFailures(info), checkNotBlocked(info))
	}
	keyspace, err := im.keyspace(ctx)
	if err != nil {
		return err
	}
	relayed := im.sharded || c.IsCluster() || s.hasOtherName()
	if relayed {
		err = im.checkNoRelay(ctx)
	} else {
		err = cmp.Or(s.checkNotCutOver(ctx), im.askLeader(ctx, s, leader))
	}
	switch {
	case err != nil:
		return err
	case c.lacksPsync() && (relayed || !im.opts.Merge):
		return im.checkTarget(ctx)
	case im.opts.Merge:
		return errLiveMerge
	case im.opts.RemoveAllData, keyspace == "" && !im.hasDefinitions(ctx):
	case !im.opts.Replace || !s.refusesReplicas(ctx):
		return errHoldsData
	}
	return nil
}

func (im *importer) checkNoRelay(ctx context.Context) error {
	m := newMarker(ctx, im.Admin, im.ui, "")
	defer m.close()
	other, err := m.running()
	if other != "" {
		return otherRelayError(other)
	}
	return err
}

// askLeader sends REDOUBT IMPORT with DRY-RUN, so that the leader makes the checks that only it can make: whether it
// reaches the source, for example, and whether it has enough memory for the data.
func (im *importer) askLeader(ctx context.Context, s *liveSource, leader string) error {
	words := append(im.importCommand(s), "DRY-RUN")
	if im.opts.RemoveAllData || im.opts.Replace || im.opts.Merge {
		words = append(words, "REPLACE")
	}
	switch _, err := im.Do(ctx, leader, words...); {
	case err == nil:
	case errcode.Is(err, errcode.HoldsData):
		return errHoldsData
	default:
		return err
	}
	return nil
}

func (c *sourceConn) lacksPsync() bool {
	v, err := c.Ask("COMMAND", "INFO", "psync")
	return err == nil && (len(v.Elems) != 1 || v.Elems[0].IsNull())
}

// checkRelay is part of a dry run. It returns the problems of the source that would stop a relay or its cut-over. c is
// a connection to any master of the source.
func (im *importer) checkRelay(ctx context.Context, source *sourceMasters, c *sourceConn) (problems []string) {
	im.ui.Printf("this command relays the data, so it must keep running until the cut-over")
	if im.sharded && !source.Cluster {
		im.ui.Printf("the cluster has shards: its clients need cluster mode, and the keys of a command must share a slot")
	}
	_, conflict := source.libraries(ctx)
	if !errors.Is(conflict, errLibraryConflict) {
		conflict = nil
	}
	for _, err := range []error{conflict, source.checkSettled(ctx), c.checkFence(), c.checkNotCutOver()} {
		if err != nil {
			problems = append(problems, err.Error())
		}
	}
	for _, m := range source.Masters {
		master, err := source.conn(ctx, m.Addr)
		if err == nil && !c.lacksPsync() {
			err = im.writableSource(master.checkConfigFile())
		}
		if err != nil {
			problems = append(problems, "--cut-over: "+err.Error())
		}
	}
	return problems
}

func (im *importer) printServer(c *sourceConn, sizes map[int]int64) {
	product := "Redis " + c.Info["redis_version"]
	if v := c.Info["valkey_version"]; v != "" { // Valkey's redis_version is always 7.2.4, so prefer this field.
		product = "Valkey " + v
	}
	im.ui.Printf("%s is %s, role %s", c.Addr, product, c.Info["role"])
	var keys int64
	for _, db := range slices.Sorted(maps.Keys(sizes)) {
		keys += sizes[db]
		im.ui.Printf("database %d: %d keys", db, sizes[db])
	}
	used, _ := strconv.ParseInt(c.Info["used_memory"], 10, 64)
	// The source may itself be a Redoubt. mem_feeds is then the memory of its change feeds, which clients read with the
	// command FEED, and which have nothing to do with a relay's feeds. An import does not copy them.
	feeds, _ := strconv.ParseInt(c.Info["mem_feeds"], 10, 64)
	used -= feeds
	took := time.Duration(max(float64(keys)/copyKeysPerSecond, float64(used)/copyBytesPerSecond) * float64(time.Second))
	im.ui.Printf("%d keys in %s of memory; the first copy takes about %s", keys, terminal.FormatBytes(used), max(took, time.Second).Round(time.Second))
}

// findProblems checks one master of the source for a dry run. sizes has the number of the master's keys by database.
// Each of these is returned as a problem:
//
//   - The master has keys in a database whose number is too high for the cluster.
//   - The master is still loading its data.
//   - The master's clients use a write command that would stop the import (see unknownCommands).
func (im *importer) findProblems(ctx context.Context, c *sourceConn, sizes map[int]int64, leader string) (problems []string) {
	if v, err := im.Inspect(ctx, leader, "CONFIG", "GET", "databases"); err == nil && len(v.Elems) == 2 {
		most, _ := strconv.Atoi(v.Elems[1].Str)
		for _, db := range slices.Sorted(maps.Keys(sizes)) {
			if db >= most {
				problems = append(problems, fmt.Sprintf("database %d has keys, and the cluster has %d databases", db, most))
			}
		}
	}
	if c.Info["loading"] == "1" {
		problems = append(problems, fmt.Sprintf("%s %s, so not all of it could be checked", c.Addr, walker.ErrLoading))
	}
	if c.lacksPsync() {
		im.ui.Printf("the source does not allow replication (PSYNC): its keys would be copied by SCAN and DUMP")
	}
	if v, err := c.Ask("MODULE", "LIST"); err == nil && len(v.Elems) > 0 {
		im.ui.Printf("it has %d modules: values of types that are unknown here are refused, or skipped with "+
			"--skip-unsupported", len(v.Elems))
	}
	return append(problems, im.unknownCommands(c)...)
}

// unknownCommands looks in INFO commandstats for the commands that the source's clients have used. It returns a problem
// for each write command that Redoubt does not know, or that was renamed on the source. The import would stop when such
// a command appeared in the stream.
func (im *importer) unknownCommands(c *sourceConn) (problems []string) {
	table := resp.BuildTable(fsm.Commands)
	v, err := c.Ask("INFO", "commandstats")
	if err != nil {
		im.ui.Printf("the commands that its clients use could not be checked: %s", err.Error())
		return nil
	}
	called := respclient.ParseInfo(v.Str)
	for _, field := range slices.Sorted(maps.Keys(called)) {
		name := strings.TrimPrefix(field, "cmdstat_")
		calls, _, _ := strings.Cut(called[field], ",")
		here := table.Get(name)
		if name == field || here != nil && !here.Is(command.Write) {
			continue
		}
		info, err := c.Ask("COMMAND", "INFO", name)
		if err != nil || len(info.Elems) != 1 {
			continue
		}
		switch there := info.Elems[0].Elems; {
		case here != nil && len(there) == 0:
			problems = append(problems, fmt.Sprintf("%s was renamed on the source (%s): the import would stop at its next use", strings.ToUpper(name), calls))
		case here != nil, redisimport.IsTranslated(name):
		case redisimport.IsUnsupported([][]byte{[]byte(name), nil}):
			if !im.opts.SkipUnsupported {
				problems = append(problems, fmt.Sprintf("the source's clients use %s (%s), which writes an unsupported type: --skip-unsupported skips such values", strings.ToUpper(name), calls))
			}
		case len(there) > 2 && slices.Contains(there[2].Strings(), "write"):
			problems = append(problems, fmt.Sprintf("the source's clients use %s (%s), which is unknown here: the import would stop at its next use", strings.ToUpper(name), calls))
		default:
			im.ui.Printf("unknown here: %s (%s)", strings.ToUpper(name), calls)
		}
	}
	return problems
}

// checkMaster returns the problems that would prevent the cut-over of a live import. The cut-over acts on the Redis
// that takes the writes, so checkMaster examines that server. Usually that server is the source. If the source is a
// replica, it is the master at the top of the source's chain of replicas. checkMaster also prints the server's replicas
// and Sentinels. A source that is scanned has no cut-over, and so needs no fence.
func (im *importer) checkMaster(ctx context.Context, s *liveSource, scanned bool) (problems []string) {
	master, err := s.master(ctx)
	if err != nil {
		return []string{"--cut-over: " + err.Error()}
	}
	defer master.Close()
	if master.Addr != s.addr() {
		im.ui.Printf("the writes go to its master, %s: --cut-over stops them there", master.Addr)
	}
	for _, addr := range master.replicas() {
		im.ui.Printf("replica: %s", addr)
	}
	if master.major() < 6 || strings.HasPrefix(master.Info["redis_version"], "6.0") {
		problems = append(problems, "--cut-over: CLIENT PAUSE ... WRITE needs Redis 6.2; stop the writers manually")
	}
	switch {
	case scanned:
	case master.setting("min-replicas-to-write") == "":
		problems = append(problems, "--cut-over: the source refuses CONFIG to this user, so its writes cannot be stopped")
	default:
		if err := im.writableSource(master.checkConfigFile()); err != nil {
			problems = append(problems, "--cut-over: "+err.Error())
		}
	}
	seen, err := im.findSentinels(ctx, s, master)
	if err != nil && (!scanned || !errors.Is(err, errUncounted)) {
		problems = append(problems, "--cut-over: "+err.Error())
	}
	if len(seen) > 0 && master.major() < scriptFenceVersion {
		im.ui.Printf("after the cut-over Sentinels make it a replica of the cluster, whose data this version cannot read: keep its dump.rdb")
	}
	if len(seen) > 0 && im.hasArchive(ctx) {
		im.ui.Printf("Sentinels overwrite the source after the cut-over: to compare it with the archive, stop its writers and save a dump first")
	}
	for i := range seen {
		im.ui.Printf("Sentinel: %s, master name %s", seen[i].addr(), seen[i].Name)
	}
	return problems
}
