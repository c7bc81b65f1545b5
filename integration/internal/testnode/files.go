package testnode

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// Logs returns what all nodes have logged.
func Logs(c *testcluster.Cluster) (all string) {
	for _, n := range c.Nodes {
		all += n.Log()
	}
	return all
}

// AwaitText waits until a file contains a text.
func AwaitText(t *testing.T, file, text string) {
	t.Helper()
	testcluster.Await(t, file+" contains "+text, func() bool { return bytes.Contains(testenv.ReadFile(t, file), []byte(text)) })
}

// AuditLine is a line of the audit trail.
type AuditLine struct{ Msg, Command, Args, Outcome, Position, User, Client, Via string }

// Audited returns the audit lines of nodes that log in JSON, for one command.
func Audited(name string, nodes ...*testcluster.Node) (lines []AuditLine) {
	for _, n := range nodes {
		for text := range strings.Lines(n.Log()) {
			var l AuditLine
			if json.Unmarshal([]byte(text), &l) == nil && l.Msg == "audit" && l.Command == name {
				lines = append(lines, l)
			}
		}
	}
	return lines
}

// Snapshots lists the directories of a node's snapshots, newest first.
func Snapshots(t *testing.T, n *testcluster.Node) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(n.Dir, "snapshots", "*"))
	testenv.Must(t, err)
	all = slices.DeleteFunc(all, func(p string) bool {
		_, err := os.Stat(filepath.Join(p, "meta"))
		return err != nil || strings.HasSuffix(p, ".tmp")
	})
	slices.Sort(all)
	slices.Reverse(all)
	return all
}

// NewestSegment returns the path of a node's last WAL segment.
func NewestSegment(t *testing.T, n *testcluster.Node) string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(n.Dir, "log", "*.wal"))
	if err != nil || len(all) == 0 {
		t.Fatalf("no log segments in %s: %v", n.Dir, err)
	}
	return slices.Max(all)
}
