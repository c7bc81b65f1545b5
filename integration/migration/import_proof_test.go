package migration

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/oracle"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func withArchive(t *testing.T) testcluster.Options {
	return testcluster.Options{Nodes: 1, Flags: []string{"--archive-url", objstore.FolderURL(t.TempDir()), "--archive-interval", "50ms"}}
}

var printedDiff = regexp.MustCompile(`(?m)^ *redoubt (diff .*)$`)

// runPrintedDiff has a shell run the comparison that a cut-over has printed.
func runPrintedDiff(t *testing.T, cutOver, dir string, env ...string) (output string, equal bool) {
	t.Helper()
	found := printedDiff.FindStringSubmatch(cutOver)
	if found == nil {
		t.Fatalf("no comparison was printed: %s", cutOver)
	}
	cmd := exec.Command("sh", "-c", `"$0" `+found[1], testcluster.Binary(t))
	cmd.Dir, cmd.Env = dir, append(cmd.Environ(), env...)
	text, err := cmd.CombinedOutput()
	return found[0] + "\n" + string(text), err == nil
}

func TestCutOverPrintsItsProof(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) string{
		"by the nodes": func(t *testing.T) string { return testcluster.Start(t, withArchive(t)).Leader().RespAddr },
		"into shards": func(t *testing.T) string {
			return testcluster.StartShards(t, 2, withArchive(t)).Owner("later").Leader().RespAddr
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			addr := startSource(t, "--repl-diskless-sync-delay", "0")
			source, to := talk.Dial(t, addr), start(t)
			talk.SendAll(t, source, strings.Fields("ACL SETUSER mover on >s3cr3t ~* &* +@all"), strings.Fields("MSET a 1 b 2 later old"))
			busy := talk.Dial(t, addr)
			refused := make(chan struct{})
			go func() {
				defer close(refused)
				for {
					if v, err := busy.Do("INCR", "busy"); err != nil || v.IsError() {
						return
					}
				}
			}()
			output, status := operator.Import(t, "redis://mover:s3cr3t@"+addr, "--addr", to, "--cut-over")
			if status != 0 || strings.Contains(output, "s3cr3t") {
				t.Fatalf("exit status %d: %s", status, output)
			}
			<-refused
			talk.SendAll(t, talk.Dial(t, to), []string{"SET", "later", "new"})
			const password = "REDOUBT_SOURCE_PASSWORD=s3cr3t"
			if report, equal := runPrintedDiff(t, output, "", password); !equal || !strings.Contains(report, "4 equal") {
				t.Errorf("%s\n%s", output, report)
			}
			talk.SendAll(t, source, strings.Fields("CONFIG SET min-replicas-to-write 0"), []string{"INCR", "busy"})
			if report, equal := runPrintedDiff(t, output, "", password); equal || !strings.Contains(report, "1 different") {
				t.Errorf("a write that the cluster lacks: %s", report)
			}
		})
	}
}

func TestCutOverBehindSentinelsPrintsAProofForADump(t *testing.T) {
	t.Parallel()
	addr, source, _ := startWatchedRedis(t)
	to := testcluster.Start(t, withArchive(t)).Leader().RespAddr
	talk.SendAll(t, source, strings.Fields("MSET a 1 b 2"), []string{"SAVE"})
	dir := t.TempDir()
	testenv.WriteFile(t, filepath.Join(dir, "dump.rdb"), testenv.ReadFile(t, filepath.Join(oracle.DirOf(t, source), "dump.rdb")))
	output, _ := operator.Import(t, addr, "--addr", to, "--cut-over")
	talk.SendAll(t, talk.Dial(t, to), []string{"SET", "a", "new"})
	if report, equal := runPrintedDiff(t, output, dir); !equal || !strings.Contains(report, "2 equal") {
		t.Errorf("%s\n%s", output, report)
	}
}
