package integration

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"flag"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/respclient"
	"github.com/redoubtdb/redoubt/internal/testkit/replytest"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

var makeFormat = flag.String("make-format", "", "write the data directory and the replies of testdata/format-`N` with this build")

// noFlushTarget is a script target that preserves the server's existing data.
type noFlushTarget struct{ serverTarget }

type noFlushConn struct{ replytest.Conn }

func (k noFlushTarget) Open() (replytest.Conn, error) {
	c, err := k.serverTarget.Open()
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
// These files never change. For a new release, copy the scripts into a new directory, name its binary in REDOUBT_BIN,
// and run go test ./integration -run TestOldFormats -make-format N.
func TestOldFormats(t *testing.T) {
	t.Parallel()
	if *makeFormat != "" {
		writeFormat(t, filepath.Join("testdata", "format-"+*makeFormat))
		return
	}
	for ext, load := range map[string]func(t *testing.T, file string) *testcluster.Cluster{
		"tgz": startFromDirectory, "rdb": startFromBackup,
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

func startFromDirectory(t *testing.T, file string) *testcluster.Cluster {
	c := testcluster.New(t, testcluster.Options{})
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
	mustRun(t, "restore", file, "--addr", c.Nodes[0].RespAddr)
	return c
}

// runScriptOnData runs a script on a server's existing data. With -make-format it rewrites the expected replies.
func runScriptOnData(t *testing.T, file, addr string) {
	t.Helper()
	text := testenv.ReadFile(t, file)
	s, err := replytest.Parse(filepath.Base(file), bytes.NewReader(text))
	testenv.Must(t, err)
	res, err := s.Run(noFlushTarget{serverTarget{addr}})
	testenv.Must(t, err)
	if *makeFormat != "" {
		testenv.Must(t, os.WriteFile(file, res.Rewritten, 0o644))
		return
	}
	for _, d := range res.Differences {
		t.Error(d)
	}
}

// startWithScripts starts a node and runs the scripts of a format on it.
func startWithScripts(t *testing.T, dir string, flags ...string) *testcluster.Cluster {
	c := testcluster.Start(t, testcluster.Options{Nodes: 1, Flags: flags})
	n := c.Nodes[0]
	runScriptOnData(t, filepath.Join(dir, "write.txt"), n.RespAddr)
	c.Await("the snapshot", func() bool { return n.InfoInt("raft", "raft_snapshot_index") > 0 })
	runScriptOnData(t, filepath.Join(dir, "tail.txt"), n.RespAddr)
	runScriptOnData(t, filepath.Join(dir, "read.txt"), n.RespAddr)
	return c
}

// writeFormat writes the files of a format with the build under test.
func writeFormat(t *testing.T, dir string) {
	c := startWithScripts(t, dir, "--log-store", "boltdb")
	c.Stop()
	pack(t, c.Nodes[0].Dir, filepath.Join(dir, "boltdb.tgz"))

	c = startWithScripts(t, dir)
	n := c.Nodes[0]
	backup := filepath.Join(dir, "backup.rdb")
	mustRun(t, "backup", "--addr", n.RespAddr, "-o", backup)
	c.Stop()
	pack(t, n.Dir, filepath.Join(dir, "data.tgz"))

	c = startFromBackup(t, backup)
	c.Do("SAVE")
	c.Stop()
	pack(t, c.Nodes[0].Dir, filepath.Join(dir, "restored.tgz"))

	writeShard(t, dir)
}

// writeShard moves the data of a format to a second shard, removes the first, and packs the second.
func writeShard(t *testing.T, dir string) {
	first := startWithScripts(t, dir).Nodes[0]
	c := testcluster.Start(t, testcluster.Options{Nodes: 1})
	n := c.Nodes[0]
	mustRun(t, "cluster", "add-shard", n.RespAddr, "--addr", first.RespAddr, "--yes")
	mustRun(t, "cluster", "rebalance", "--addr", first.RespAddr, "--yes")
	c.Do("SAVE")
	mustRun(t, "cluster", "remove-shard", first.RespAddr, "--addr", n.RespAddr, "--yes")
	c.Stop()
	pack(t, n.Dir, filepath.Join(dir, "shard.tgz"))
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
