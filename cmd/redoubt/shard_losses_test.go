package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// formHalves forms two shards from files with the given lines. The first has the key b, and the second the key a.
func formHalves(t *testing.T, bed testbed, firstLines, secondLines string) (first, second *keeper) {
	shards := formShards(t, bed, firstLines, secondLines)
	first, second = shards[0], shards[1]
	first.expectRun("rebalance --yes", 0)
	first.awaitReply("OK", "SET", "b", "old")
	second.awaitReply("OK", "SET", "a", "old")
	return first, second
}

func TestRestoreOfKeysNeedsAllShards(t *testing.T) {
	t.Parallel()
	for _, source := range []string{"file", "archive"} {
		t.Run(source, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				url, file := "file://"+bed.newDir(), filepath.Join(t.TempDir(), "backup.rdb")
				first, second := formHalves(t, bed, "archive-url "+url, "") // Only the first shard is archived.
				first.expectTool(0, []string{"backup", "--this-shard", "-o", file})
				time.Sleep(uploadPause)
				moment := time.Now().Format(time.RFC3339)
				time.Sleep(uploadPause)
				first.expect("OK", "SET", "b", "new")
				second.expect("OK", "SET", "a", "new")
				time.Sleep(uploadPause)

				restore := []string{"restore", "--yes", "--keys", "*", file}
				if source == "archive" {
					restore = []string{"restore", "--yes", "--keys", "*", "--archive", url, "--to-time", moment}
				}
				first.expectTool(1, restore, "slots 8192-16383", "--without-other-shards")
				first.expect("new", "GET", "b")
				first.expectTool(0, append(restore, "--without-other-shards"))
				first.expect("old", "GET", "b")
				second.expect("new", "GET", "a")
			})
		})
	}
}

func TestCopyFailsIfTheShardsCannotBeListed(t *testing.T) {
	t.Parallel()
	// A user who may ask for the status learns from it that there are shards. The others must find that out otherwise.
	for name, c := range map[string]struct{ tool, status string }{
		"export":                {"export", "+redoubt|status"},
		"backup":                {"backup", "+redoubt|status"},
		"export without status": {"export", "-redoubt|status"},
		"backup without status": {"backup", "-redoubt|status"},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				first, _ := formHalves(t, bed, "", "")
				first.expect("OK", "ACL", "SETUSER", "copier", "on", ">pw", "~*", "+@all", "-redoubt|shards", c.status)
				const earlier = "an earlier copy"
				file := testenv.WriteFile(t, filepath.Join(t.TempDir(), "copy.rdb"), earlier)
				args := []string{c.tool, "-o", file, "--user", "copier"}
				first.as("pw").expectTool(1, args, "+redoubt|shards", "--this-shard")
				if got, err := os.ReadFile(file); string(got) != earlier {
					t.Fatalf("the file has become %q, %v", got, err)
				}

				first.as("pw").expectTool(0, append(args, "--this-shard"))
				other := bed.add("other", false).start("--bootstrap")
				other.awaitReply("0", "DBSIZE")
				other.expectTool(0, []string{"import", file})
				other.expect("b", "KEYS", "*")
			})
		})
	}
}

// formSites forms a cluster of one voter in zone a and one standby in zone b.
func formSites(bed testbed, name string, flags ...string) (near, far *bedNode) {
	near = bed.add(name+"-near", false).start(append([]string{"--bootstrap", "--zone", "a"}, flags...)...)
	near.awaitCluster("there is a leader", anyStatus)
	far = bed.add(name+"-far", false).start(append(farFlags(near), flags...)...)
	far.awaitReply("0", "DBSIZE")
	time.Sleep(uploadPause)
	return near, far
}

func farFlags(near *bedNode) []string {
	return []string{"--zone", "b", "--standby", "--join", near.resp}
}

func TestNoSlotsMoveWhileTheFarSiteIsDown(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		source, _ := formSites(bed, "source")
		target, far := formSites(bed, "target")
		source.expect("OK", "SET", "k", "v") // The key is in slot 7629.
		source.expectRun("add-shard --yes "+target.resp, 0)
		far.Kill()
		move := "move-slots 7629 --yes --to " + target.resp
		source.expectRun(move+" --patience 10s", 1, "far site is behind", "start the nodes", "0 of 1 slots")
		source.expect("v", "GET", "k")
		target.expect("0", "DBSIZE")

		// No flag accepts this loss, so the way on is the one that the refusal names.
		far.start(farFlags(target)...)
		source.expectRun(move, 0)
		target.awaitReply("v", "GET", "k")
		far.awaitReply("1", "DBSIZE")
	})
}

func TestZoneRecoveryLosesNoSlotsUnasked(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, bed testbed) {
		source, sourceFar := formSites(bed, "source")
		target, behind := formSites(bed, "target")
		source.expect("OK", "MSET", "k", "moved", "b", "stays") // The key k is in slot 7629.
		source.expectRun("add-shard --yes "+target.resp, 0)
		time.Sleep(uploadPause)

		// A second standby lets the move end without the first one, and is then lost with the near site.
		current := bed.add("current", false).start(farFlags(target)...)
		current.awaitReply("0", "DBSIZE")
		behind.Kill()
		source.expectRun("move-slots 7629 --yes --to "+target.resp, 0)
		sourceFar.awaitReply("1", "DBSIZE")
		time.Sleep(uploadPause)
		for _, n := range []*bedNode{source, target, current} {
			n.Kill()
		}
		behind.start(farFlags(target)...)
		time.Sleep(uploadPause)

		const recovery = "recover --zone b --yes"
		sourceFar.expectRun(recovery+" --dry-run", 0, "LOSE ALL THEIR KEYS", "7629")
		sourceFar.expectRun(recovery, 1, "nothing was changed", "slots 7629", "--lose-slots")
		sourceFar.expectRun(recovery+" --lose-writes-behind-gap", 1, "--lose-slots")
		expectNoLeader(t, sourceFar, behind)
		sourceFar.expectRun(recovery+" --lose-slots", 0, "leads the cluster")
		sourceFar.awaitReply("stays", "GET", "b")
		// Either shard may take the slot that nobody owns.
		sourceFar.await("a shard serves the empty slot", func() bool {
			return sourceFar.ask("EXISTS", "k") == "0" || behind.ask("EXISTS", "k") == "0"
		})
	})
}

// expectNoLeader fails if a recovery has begun at one of the nodes, which gets time to show that.
func expectNoLeader(t *testing.T, nodes ...*bedNode) {
	t.Helper()
	time.Sleep(10 * time.Second)
	for _, n := range nodes {
		st, err := n.admin().Status(t.Context(), n.resp)
		testenv.Must(t, err)
		if _, led := st.Leader(); led || strings.Contains(st.ClusterID, ".2.") {
			t.Fatalf("%s was recovered: %+v", n.id, st)
		}
	}
}

func TestRecoveryLosesNoWritesBehindAGapUnasked(t *testing.T) {
	t.Parallel()
	for name, recovery := range map[string]string{"majority": "recover --yes", "zone": "recover --yes --zone b"} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T, bed testbed) {
				dir := bed.newDir()
				archived := []string{"--archive-url", "file://" + dir}
				near, far := formSites(bed, "n", archived...)
				setAndArchive(t, near, dir, "replicated")
				far.Kill()
				setAndArchive(t, near, dir, "before the gap")
				gap := setAndArchive(t, near, dir, "in the gap")
				setAndArchive(t, near, dir, "behind the gap")
				near.Kill()
				testenv.Must(t, os.Remove(gap))
				far.start(append(farFlags(near), archived...)...)
				time.Sleep(uploadPause)

				far.expectRun(recovery+" --dry-run", 0, "behind a gap")
				far.expectRun(recovery, 1, "nothing was changed", "--lose-writes-behind-gap")
				far.expectRun(recovery+" --lose-slots", 1, "--lose-writes-behind-gap")
				expectNoLeader(t, far)
				far.expectRun(recovery+" --lose-writes-behind-gap", 0, "leads the cluster")
				far.awaitReply("before the gap", "GET", "k")
			})
		})
	}
}
