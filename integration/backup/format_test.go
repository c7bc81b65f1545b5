package backup

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/scripted"
	"github.com/redoubtdb/redoubt/integration/internal/standalone"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/contract/link"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/base/netio/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var makeFormat = flag.String("make-format", "", "write the data directory and the replies of testdata/format-`N` with this build")

// noFlushTarget is a script target that preserves the server's existing data.
type noFlushTarget struct{ scripted.Target }

type noFlushConn struct{ replytest.Conn }

func (k noFlushTarget) Open() (replytest.Conn, error) {
	c, err := k.Target.Open()
	return noFlushConn{c}, err
}

// Do replaces the FLUSHALL that every script begins with by READONLY, without which a shard's followers serve no reads.
func (k noFlushConn) Do(args ...string) (respclient.Value, error) {
	if args[0] == "FLUSHALL" {
		_, err := k.Conn.Do("READONLY")
		return respclient.Value{}, err
	}
	return k.Conn.Do(args...)
}

// TestOldFormats checks that this build reads the data directories (*.tgz) and backups (*.rdb) that released builds
// wrote, and replicates them to a new node. All files of a directory hold the data that its read.txt expects. In
// format-1 they are:
//
//	data.tgz      a snapshot of version 5, followed by log entries of version 1
//	backup.rdb    a backup of version 5
//	boltdb.tgz    the same as data.tgz, with the boltdb log store
//	restored.tgz  a snapshot of version 6, taken after a restore of that backup
//
// format-2 has the same files from the release with level 8, and:
//
//	shard.tgz     a shard that has taken all slots from another: a snapshot of version 7, followed by a move's batches
//
// format-3 has the same files from the release with level 11, with JSON, Bloom filters, indexes, zones and staged writes,
// and:
//
//	archive.tar.gz  what both shards have archived; see TestOldArchivesGoOn
//
// format-4 has the same files as format-3 from the release with level 12, with sketches, the newer search features and
// a change feed that has a group with a pending record.
//
// format-5 has the same files from the release with level 13, with a database in segments, and a proxy's link that
// begins in the snapshot and goes on in the log.
//
// format-6 has the same files from the release with level 14, with time series, a rule with an open bucket, and late samples.
//
// format-7 has the same files from the release with level 15, with a snapshot of version 12, the records of two restores,
// a limit of script steps, a staged deletion, and the steps of a proxy that routes. It also has:
//
//	unsharded.tgz  that shard after an unshard, which its feed remembers
//
// format-8 has the same files from the release with level 16, with a backup that a leader has confirmed.
//
// format-9 has the same files from the release with level 17, with a tentative script that was stopped, and a script that
// shares the elements which it moves.
//
// format-10 has the same files from the release with level 18, with settings that the cluster keeps in a snapshot of
// version 13 and in the log.
//
// format-11 has the same files from the release with level 19, with pops that may still go back, and with a backup that
// carries a user, settings and a feed.
//
// These files never change. For a new release, copy the scripts into a new directory, name its binary in REDOUBT_BIN,
// and run go test ./integration/backup -run TestOldFormats -make-format N. Then compress the backup with gzip, and
// raise newestFormat.
//
//test:core
func TestOldFormats(t *testing.T) {
	t.Parallel()
	if *makeFormat != "" {
		writeFormat(t, filepath.Join("testdata", "format-"+*makeFormat))
		return
	}
	for ext, load := range map[string]func(t *testing.T, file string) *testcluster.Cluster{
		"tgz":    func(t *testing.T, file string) *testcluster.Cluster { return startFromDirectory(t, file) },
		"rdb":    startFromBackup,
		"rdb.gz": startFromBackup,
	} {
		files, err := filepath.Glob("testdata/format-*/*." + ext)
		if len(files) == 0 {
			t.Fatalf("no *.%s files: %v", ext, err)
		}
		for _, file := range files {
			t.Run(strings.TrimPrefix(file, "testdata/"), func(t *testing.T) {
				t.Parallel()
				c := load(t, file)
				c.Join(c.Nodes[0])
				c.AwaitVoters(2)
				for _, n := range c.Nodes {
					n.AwaitCaughtUp()
					runScriptOnData(t, filepath.Join(filepath.Dir(file), "read.txt"), n.RespAddr)
				}
			})
		}
	}
}

// TestOldArchivesGoOn restores the archive that a released build wrote. Then it upgrades the node that wrote it, which
// must add to the same history, and restores that too.
func TestOldArchivesGoOn(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/format-*/archive.tar.gz")
	if len(files) == 0 {
		t.Fatalf("no archives: %v", err)
	}
	for _, file := range files {
		dir, folder := filepath.Dir(file), t.TempDir()
		unpack(t, file, folder)
		url := objstore.FolderURL(folder)
		restore := func(moment ...string) *testcluster.Node {
			n := testcluster.Start(t, testcluster.Options{Nodes: 1}).Nodes[0]
			operator.MustRun(t, append([]string{"restore", "--archive", url, "--addr", n.RespAddr}, moment...)...)
			runScriptOnData(t, filepath.Join(dir, "read.txt"), n.RespAddr)
			return n
		}
		before := verifyArchive(t, url)
		if len(before) != 2 || before[0].Compared == 0 || before[1].Compared == 0 {
			t.Errorf("%s: the digests of two shards must have been compared: %+v", file, before)
		}
		restore()

		c := startFromDirectory(t, filepath.Join(dir, "shard.tgz"), archiveFlags(url)...)
		c.Await("the upgrade is final", func() bool { return runsAtOwnLevel(t, c.Nodes[0]) })
		c.Do("JSON.SET", "doc:2", "$.upgraded", "true")
		c.Do("UNLINK", "doc:2")
		position := awaitPosition(t, "UNLINK", url)
		c.Stop()
		for i, after := range verifyArchive(t, url) {
			if len(after.Works) != 1 || after.Works[0].From != before[i].Works[0].From {
				t.Errorf("%s: the archive reached %+v, and after the upgrade %+v", file, before[i].Works, after.Works)
			}
		}
		if got := restore("--before", position).Do("JSON.GET", "doc:2", "$.upgraded").Str; got != "[true]" {
			t.Errorf("%s: the write after the upgrade is restored as %q", file, got)
		}
	}
}

const newestFormat = 11

// forFormatsFrom runs a subtest with the folder of the given format, and of each later one.
func forFormatsFrom(t *testing.T, first int, check func(t *testing.T, dir string)) {
	for n := first; n <= newestFormat; n++ {
		format := fmt.Sprint("format-", n)
		t.Run(format, func(t *testing.T) { check(t, filepath.Join("testdata", format)) })
	}
}

// TestOldFeedsGoOn checks that a group of a released build's feed keeps its pending record and its position, and gets
// the writes after the upgrade. Backups carry no records of feeds, so read.txt cannot check this.
func TestOldFeedsGoOn(t *testing.T) {
	t.Parallel()
	forFormatsFrom(t, 4, func(t *testing.T, dir string) {
		checkFeedGoesOn(t, startFromDirectory(t, filepath.Join(dir, "data.tgz")))
	})
}

func checkFeedGoesOn(t *testing.T, c *testcluster.Cluster) {
	c.Await("the upgrade is final", func() bool { return runsAtOwnLevel(t, c.Nodes[0]) })
	c.Do("SET", "order:3", "upgraded")
	for _, read := range []struct{ from, want string }{
		{"0", "put order:1"},
		{">", "put order:2, put order:2, del order:1, put order:3"},
	} {
		reply := c.Do("XREADGROUP", "GROUP", "copy", "alice", "STREAMS", "__feed__:orders", read.from)
		var got []string
		for _, record := range reply.Elems[0].Elems[1].Elems {
			fields := map[string]string{}
			for pair := range slices.Chunk(record.Elems[1].Elems, 2) {
				fields[pair[0].Str] = pair[1].Str
			}
			got = append(got, fields["op"]+" "+fields["key"])
		}
		if strings.Join(got, ", ") != read.want {
			t.Errorf("from %s the group reads %q, want %s", read.from, got, read.want)
		}
	}
}

// TestOldRestoresGoOn checks that no step is taken again which a released build has marked in the record of a restore.
// Backups carry no records, so read.txt cannot check this.
func TestOldRestoresGoOn(t *testing.T) {
	t.Parallel()
	forFormatsFrom(t, 7, checkRestoresGoOn)
}

func checkRestoresGoOn(t *testing.T, dir string) {
	const payload = "\x00\x03bar\x0a\x00\xe6\xbeI`\xeef\xfd\x17"
	c := startFromDirectory(t, filepath.Join(dir, "data.tgz"))
	c.Await("the upgrade is final", func() bool { return runsAtOwnLevel(t, c.Nodes[0]) })
	// The first mark is in the snapshot, and the second in the log. Nobody has tried the third step.
	for step, want := range map[string]int64{"1500": 0, "2": 0, "3": 1} {
		c.Do("RESTORE-ONCE", "step:"+step, "0", payload, "run", step)
		if got := c.Do("EXISTS", "step:"+step).Int; got != want {
			t.Errorf("step %s has created %d keys, want %d", step, got, want)
		}
	}
	c.Do("INCR", "number")
	restoreBeside(t, filepath.Join(dir, "backup.rdb.gz"), c.Nodes[0])
	if c.Do("EXISTS", "old:number").Int != 0 {
		t.Error("this build's tool does not find the record of the released one, and makes its copy again")
	}
}

// TestOldSettingsGoOn checks that the settings which a released build has kept in its log still hold. The backup of
// format-10 has no settings, so read.txt cannot check this.
func TestOldSettingsGoOn(t *testing.T) {
	t.Parallel()
	forFormatsFrom(t, 10, func(t *testing.T, dir string) {
		checkSettings(t, startFromDirectory(t, filepath.Join(dir, "data.tgz")))
	})
}

func TestOldBackupsBringTheirConfiguration(t *testing.T) {
	t.Parallel()
	forFormatsFrom(t, 11, func(t *testing.T, dir string) {
		c := startFromBackup(t, filepath.Join(dir, "backup.rdb.gz"))
		checkSettings(t, c)
		testenv.Contains(t, talk.FlatText(c.Do("ACL", "GETUSER", "reader")), "~text ~number", "+get")
		testenv.Contains(t, talk.FlatText(c.Do("XINFO", "GROUPS", "__feed__:orders")), "copy")
	})
}

func checkSettings(t *testing.T, c *testcluster.Cluster) {
	c.Await("the upgrade is final", func() bool { return runsAtOwnLevel(t, c.Nodes[0]) })
	// The first change is in the snapshot, and the second in the log.
	for name, want := range map[string]string{"lfu-log-factor": "7", "lfu-decay-time": "3"} {
		if got := c.Do("CONFIG", "GET", name).Elems[1].Str; got != want {
			t.Errorf("%s is %s, want %s", name, got, want)
		}
	}
}

func restoreBeside(t *testing.T, backup string, n *testcluster.Node) {
	operator.MustRun(t, "restore", backup, "--keys", "number", "--only-missing", "--as", "old:*", "--addr", n.RespAddr)
}

func archiveFlags(url string) []string {
	return []string{"--archive-url", url, "--archive-interval", "20ms", "--archive-retention", "0", "--compare-interval", "1"}
}

// verifiedShard is what "redoubt archive verify" says of one shard.
type verifiedShard struct {
	Compared int `json:"states_compared"`
	Works    []struct{ From, To struct{ Index uint64 } }
}

func verifyArchive(t *testing.T, url string) []verifiedShard {
	t.Helper()
	var result struct{ Shards []verifiedShard }
	testenv.Must(t, operator.RunJSON(t, &result, "archive", "verify", url))
	return result.Shards
}

// runsAtOwnLevel reports whether a cluster of one node has reached the highest level of that node's build.
func runsAtOwnLevel(t *testing.T, n *testcluster.Node) bool {
	var status struct {
		Level   int
		Members []struct{ Level int }
	}
	testenv.Must(t, json.Unmarshal([]byte(n.Do("REDOUBT", "STATUS").Str), &status))
	return status.Level == status.Members[0].Level
}

func startFromDirectory(t *testing.T, file string, flags ...string) *testcluster.Cluster {
	c := testcluster.New(t, testcluster.Options{Flags: flags})
	n := c.Add()
	unpack(t, file, n.Dir)
	if filepath.Base(file) == "boltdb.tgz" {
		n.Flags = []string{"--log-store", "boltdb"}
	}
	n.Launch()
	c.AwaitVoters(1)
	return c
}

func startFromBackup(t *testing.T, file string) *testcluster.Cluster {
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	operator.MustRun(t, "restore", file, "--addr", c.Nodes[0].RespAddr)
	return c
}

// playScript runs a script on a server's existing data, and leaves the replies to the caller.
func playScript(t *testing.T, file, addr string) replytest.Result {
	t.Helper()
	text := testenv.ReadFile(t, file)
	s, err := replytest.Parse(filepath.Base(file), bytes.NewReader(text))
	testenv.Must(t, err)
	res, err := s.Run(noFlushTarget{scripted.Target{Addr: addr}})
	testenv.Must(t, err)
	return res
}

// runScriptOnData plays a script and checks its replies. With -make-format it rewrites the expected replies.
func runScriptOnData(t *testing.T, file, addr string) {
	t.Helper()
	res := playScript(t, file, addr)
	if *makeFormat != "" {
		testenv.Must(t, os.WriteFile(file, res.Rewritten, 0o644))
		return
	}
	for _, d := range res.Differences {
		t.Error(d)
	}
}

// startRecorded starts a node that has a zone, and whose entries are so small that the scripts' large writes are staged.
func startRecorded(t *testing.T, flags ...string) *testcluster.Cluster {
	flags = append([]string{"--zone", "east", "--leader-zones", "east,west", "--raft-max-entry-bytes", "64kb"}, flags...)
	flags = append(flags, "--script-max-steps", "200000000")
	return testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: flags, StandalonePorts: true})
}

// startWithScripts starts a node and runs the scripts of a format on it.
func startWithScripts(t *testing.T, dir string, flags ...string) *testcluster.Cluster {
	c := startRecorded(t, flags...)
	n := c.Nodes[0]
	proxy := standalone.Dial(t, n)
	defer proxy.Close()
	id, err := proxy.Do("REDOUBT", "LINK", "OPEN")
	testenv.Must(t, err)
	proxy.Expect("SELECT 4", "OK")
	increment := func(batch, want string) {
		proxy.Expect("REDOUBT LINK NEXT "+talk.FlatText(id)+" "+batch+" 1", "OK")
		proxy.Expect("INCR numbered", want)
	}
	increment("1", "1")
	c.Do("CONFIG", "SET", "lfu-log-factor", "7")
	runScriptOnData(t, filepath.Join(dir, "write.txt"), n.RespAddr)
	c.Await("the snapshot", func() bool { return n.InfoInt("raft", "raft_snapshot_index") > 0 })
	increment("1", "...") // Only the link in the snapshot keeps a replay from running this again.
	proxy.Expect("REDOUBT LINK ROUTES plain", "OK")
	increment("2", "2")
	stopTentativeScript(t, n)
	c.Do("CONFIG", "SET", "lfu-decay-time", "3")
	runScriptOnData(t, filepath.Join(dir, "tail.txt"), n.RespAddr)
	runScriptOnData(t, filepath.Join(dir, "read.txt"), n.RespAddr)
	return c
}

// stopTentativeScript has a script that is known to be brief run long between two writes. The log then has the second
// write twice, so the counter is 2 only after a replay that stops the script and skips what follows it.
func stopTentativeScript(t *testing.T, n *testcluster.Node) {
	const loop = "for i = 1, tonumber(ARGV[1]) do end return 1"
	c := talk.Dial(t, n.RespAddr)
	defer c.Close()
	talk.MustDo(t, c, "SELECT", "7")
	talk.MustDo(t, c, "SCRIPT", "LOAD", loop) // Only a script in the cache can be known as brief.
	talk.MustDo(t, c, "EVAL", loop, "0", "1")
	talk.Pipeline(t, c, [][]string{{"INCR", "around"}, {"EVAL", loop, "0", "1000000"}, {"INCR", "around"}})
}

// writeFormat writes the files of a format with the build under test.
func writeFormat(t *testing.T, dir string) {
	c := startWithScripts(t, dir, "--log-store", "boltdb")
	c.Stop()
	pack(t, c.Nodes[0].Dir, filepath.Join(dir, "boltdb.tgz"))

	c = startWithScripts(t, dir)
	n := c.Nodes[0]
	backup := filepath.Join(dir, "backup.rdb")
	operator.MustRun(t, "backup", "--addr", n.RespAddr, "-o", backup)
	c.Do("INCR", "number")
	restoreBeside(t, backup, n)
	if c.Do("DEL", "old:number").Int != 1 {
		t.Fatal("the restore has made no copy")
	}
	c.Do("DECR", "number")
	c.Stop()
	pack(t, n.Dir, filepath.Join(dir, "data.tgz"))

	c = startFromBackup(t, backup)
	c.Do("SAVE")
	c.Stop()
	pack(t, c.Nodes[0].Dir, filepath.Join(dir, "restored.tgz"))

	writeShard(t, dir)

	c = startFromDirectory(t, filepath.Join(dir, "shard.tgz"))
	operator.MustRun(t, "cluster", "unshard", "--addr", c.Nodes[0].RespAddr, "--yes")
	c.Do("SAVE")
	c.Stop()
	pack(t, c.Nodes[0].Dir, filepath.Join(dir, "unsharded.tgz"))
}

// writeShard moves the data of a format to a second shard, removes the first, and packs the second and the archive.
func writeShard(t *testing.T, dir string) {
	folder := t.TempDir()
	url := objstore.FolderURL(folder)
	source := startWithScripts(t, dir, archiveFlags(url)...)
	c := startRecorded(t, archiveFlags(url)...)
	first, n := source.Nodes[0], c.Nodes[0]
	testnode.AwaitArchive(t, first)
	testnode.AwaitArchive(t, n)
	source.Do("XGROUP", "DESTROY", "__feed__:orders", "copy") // remove-shard would wait for this group to read.
	operator.MustRun(t, "cluster", "add-shard", n.RespAddr, "--addr", first.RespAddr, "--yes")
	operator.MustRun(t, "cluster", "rebalance", "--addr", first.RespAddr, "--yes")
	c.Do("SAVE")
	operator.MustRun(t, "cluster", "remove-shard", first.RespAddr, "--addr", n.RespAddr, "--yes")
	flushAsProxy(t, n)
	compared := verifyArchive(t, url)
	c.Await("both shards have archived a digest since the move", func() bool {
		source.Do("SCRIPT", "LOAD", "return 1") // Digests are uploaded only together with a write.
		c.Do("SCRIPT", "LOAD", "return 1")
		now := verifyArchive(t, url)
		return now[0].Compared > compared[0].Compared && now[1].Compared > compared[1].Compared
	})
	source.Stop()
	c.Stop()
	pack(t, n.Dir, filepath.Join(dir, "shard.tgz"))
	pack(t, folder, filepath.Join(dir, "archive.tar.gz"))
}

// flushAsProxy logs a step that requires a shard to own all slots. Database 6 is empty only if that step is applied.
func flushAsProxy(t *testing.T, n *testcluster.Node) {
	proxy := standalone.Dial(t, n)
	defer proxy.Close()
	proxy.Expect("REDOUBT LINK ROUTES sharded", "OK")
	id, err := proxy.Do("REDOUBT", "LINK", "OPEN")
	testenv.Must(t, err)
	proxy.Expect("SELECT 6", "OK")
	proxy.Expect("REDOUBT LINK NEXT "+talk.FlatText(id)+" 1 2", "OK")
	proxy.Expect("SET flushed v", "OK")
	proxy.Expect(fmt.Sprint("REDOUBT LINK OWNING ", link.Digest("0-16383"), " FLUSHDB"), "OK")
}

// sizeRecord is the PAX record with a file's real size. The archive omits the trailing zeros of preallocated files.
const sizeRecord = "REDOUBT.size"

func pack(t *testing.T, dir, file string) {
	t.Helper()
	var packed bytes.Buffer
	z := gzip.NewWriter(&packed)
	w := tar.NewWriter(z)
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == "LOCK" {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if err != nil {
			return err
		}
		full := len(data)
		data = bytes.TrimRight(data, "\x00")
		err = w.WriteHeader(&tar.Header{
			Name: name, Mode: 0o600, Size: int64(len(data)), Format: tar.FormatPAX,
			PAXRecords: map[string]string{sizeRecord: strconv.Itoa(full)},
		})
		if err == nil {
			_, err = w.Write(data)
		}
		return err
	})
	testenv.Must(t, errors.Join(err, w.Close(), z.Close()))
	testenv.Must(t, os.WriteFile(file, packed.Bytes(), 0o644))
}

func unpack(t *testing.T, file, dir string) {
	t.Helper()
	f, err := os.Open(file)
	testenv.Must(t, err)
	defer f.Close()
	z, err := gzip.NewReader(f)
	testenv.Must(t, err)
	r := tar.NewReader(z)
	for {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil || strings.Contains(h.Name, "..") {
			t.Fatal(h, err)
		}
		path := filepath.Join(dir, h.Name)
		data, err := io.ReadAll(r)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(path), 0o700)
		}
		if err == nil {
			err = os.WriteFile(path, data, 0o600)
		}
		size, sizeErr := strconv.ParseInt(h.PAXRecords[sizeRecord], 10, 64)
		if err = errors.Join(err, sizeErr); err == nil {
			err = os.Truncate(path, size)
		}
		testenv.Must(t, err)
	}
}
