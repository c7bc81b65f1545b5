package security

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/internal/testnode"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// expectPositions checks that the applied lines of a command have exactly the positions that "archive search" prints.
func expectPositions(t *testing.T, archive, name string, count int, nodes ...*testcluster.Node) {
	t.Helper()
	var found struct{ Matches []struct{ Position string } }
	testcluster.Await(t, "the archive has each "+name, func() bool {
		return operator.RunJSON(t, &found, "archive", "search", archive, "--command", name) == nil && len(found.Matches) >= count
	})
	var got, want []string
	for _, m := range found.Matches {
		want = append(want, m.Position)
	}
	for _, l := range testnode.Audited(name, nodes...) {
		if l.Outcome == "applied" {
			got = append(got, l.Position)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("the lines of %s have the positions %q, and the archive has %q", name, got, want)
	}
}

func auditOptions(t *testing.T, nodes int) (o testcluster.Options, archive string) {
	archive = objstore.FolderURL(t.TempDir())
	return testcluster.Options{Nodes: nodes, Flags: []string{
		"--archive-url", archive, "--archive-interval", "20ms", "--log-format", "json", "--loglevel", "warning",
	}}, archive
}

// TestAuditTrail sends commands by each way into a cluster, while other writes share their entries.
func TestAuditTrail(t *testing.T) {
	t.Parallel()
	o, archive := auditOptions(t, 3)
	o.StandalonePorts = true
	c := testcluster.Start(t, o)
	lead, follower := c.Leader(), c.Followers()[0]
	testnode.AwaitArchive(t, lead)

	const rounds = 3
	var pipeline strings.Builder
	for range rounds {
		pipeline.WriteString("SET a 1\r\nFLUSHDB\r\nEVAL \"return redis.call('flushdb')\" 0\r\nMULTI\r\nFLUSHDB\r\nEXEC\r\n")
	}
	addrs := []string{lead.RespAddr, lead.RespAddr, follower.StandaloneAddr, follower.StandaloneAddr}
	var awaitReplies []func()
	for _, addr := range addrs {
		conn := talk.Dial(t, addr)
		testenv.Must(t, conn.SendRaw([]byte(pipeline.String())))
		awaitReplies = append(awaitReplies, func() {
			for range 6 * rounds {
				_, err := conn.Receive()
				testenv.Must(t, err)
			}
		})
	}
	for _, await := range awaitReplies {
		await()
	}
	follower.Do("ACL", "SETUSER", "bob", "on", ">hunter2")
	expectPositions(t, archive, "FLUSHDB", 3*rounds*len(addrs), c.Nodes...)
	expectPositions(t, archive, "ACL SETUSER", 1, follower)

	expect := func(n *testcluster.Node, name, args, outcome string) testnode.AuditLine {
		t.Helper()
		lines := testnode.Audited(name, n)
		i := slices.IndexFunc(lines, func(l testnode.AuditLine) bool { return strings.HasPrefix(l.Args, args) && l.Outcome == outcome })
		if i < 0 {
			t.Fatalf("%s has no line that says %s %s was %s: %+v", n.ID, name, args, outcome, lines)
		}
		return lines[i]
	}
	for _, words := range []string{"FLUSHALL", "REDOUBT ADMIN remove nobody", "REDOUBT IMPORT ABORT"} {
		_, _ = follower.Try(strings.Fields(words)...) // The lines say what became of them.
	}
	expect(follower, "FLUSHALL", "", "refused")
	expect(follower, "REDOUBT ADMIN REMOVE", "nobody", "refused")
	expect(follower, "REDOUBT IMPORT", "ABORT", "refused")

	file := filepath.Join(t.TempDir(), "backup.rdb")
	operator.MustRun(t, "backup", "--addr", lead.RespAddr, "-o", file)
	lead.Do("SET", "b", "1")
	operator.MustRun(t, "restore", "--addr", lead.RespAddr, "--yes", file)
	restored := expect(lead, "REDOUBT RESTORE END", "", "applied").Position
	testcluster.Await(t, "the archive has the restore at "+restored, func() bool {
		type match struct{ Position, Cause string }
		var found struct{ Matches []match }
		err := operator.RunJSON(t, &found, "archive", "search", archive, "--keys", "b")
		return err == nil && slices.Contains(found.Matches, match{restored, "restore"})
	})
	follower.Do("REDOUBT", "ADMIN", "transfer-leader", follower.ID)
	expect(follower, "REDOUBT ADMIN TRANSFER-LEADER", follower.ID, "applied")

	before := len(testnode.Audited("FLUSHDB", c.Nodes...))
	follower.Kill9()
	follower.Restart()
	follower.AwaitCaughtUp()
	if after := len(testnode.Audited("FLUSHDB", c.Nodes...)); after != before {
		t.Errorf("the replay of the log has made %d lines of %d", after, before)
	}
	if strings.Contains(follower.Log(), "hunter2") {
		t.Error("the log has the password")
	}
}

func TestAuditTrailOfShards(t *testing.T) {
	testenv.FullOnly(t, "TestAuditTrail")
	t.Parallel()
	o, archive := auditOptions(t, 1)
	s := testcluster.StartShards(t, 2, o)
	nodes := []*testcluster.Node{s.All[0].Nodes[0], s.All[1].Nodes[0]}
	for _, n := range nodes {
		testnode.AwaitArchive(t, n)
		n.Do("FLUSHALL")
	}
	expectPositions(t, archive, "FLUSHALL", 2, nodes...)

	nodes[1].Do("FT.CREATE", "books", "SCHEMA", "title", "TEXT")
	lines := testnode.Audited("FT.CREATE", nodes...)
	if len(lines) != 1 || !strings.HasPrefix(lines[0].Position, s.All[0].ID[:8]+":") {
		t.Fatalf("an index on all shards has the lines %+v", lines)
	}
	testcluster.Await(t, "the archive has the index at "+lines[0].Position, func() bool {
		return strings.Contains(operator.MustRun(t, "archive", "search", archive, "--command", "FT.CREATE"), lines[0].Position+" ")
	})
	if len(testnode.Audited("REDOUBT SHARDS ADMIN", nodes...)) == 0 {
		t.Error("adding the shard has no line")
	}
}
