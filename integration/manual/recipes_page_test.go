package manual

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/integration/internal/operator"
	"github.com/redoubtdb/redoubt/integration/internal/talk"
	"github.com/redoubtdb/redoubt/integration/testcluster"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

// TestRecipesPage runs the code of docs/build/RECIPES.md, with only its address changed, under the checks of
// testdata/recipes.py.
func TestRecipesPage(t *testing.T) {
	t.Parallel()
	const python = "/usr/bin/python3" // the one that Debian's python3-redis belongs to
	if exec.Command(python, "-c", "import redis").Run() != nil {
		testenv.Skipf(t, "python3-redis is not installed")
	}
	c := testcluster.Start(t, testcluster.Options{Nodes: 3, StandalonePorts: true})
	code := map[string]string{}
	for _, block := range fence.FindAllStringSubmatch(testenv.ReadText(t, "../../docs/build/RECIPES.md"), -1) {
		code[block[1]] += block[2]
	}
	before, after, found := strings.Cut(code["python"], `"127.0.0.1", 6379`)
	if !found {
		t.Fatal("the page has another address")
	}
	host, port := talk.SplitAddr(t, c.StartProxy().Addr)
	dir := t.TempDir()
	program := testenv.WriteFile(t, filepath.Join(dir, "recipes.py"),
		fmt.Sprintf("%s%q, %s%s\n%s", before, host, port, after, testenv.ReadText(t, "testdata/recipes.py")))
	checks := testcluster.Execute(t, "recipes", filepath.Join(dir, "log"), python, "-u", program, code["sql"], dir)
	await := func(request string) {
		t.Helper()
		hasAsked := func() bool { return strings.Contains(checks.Log(), "waiting for "+request) }
		testcluster.Await(t, "the checks ask for "+request, func() bool { return hasAsked() || !checks.Running() }, checks.Log)
		if !hasAsked() {
			t.Fatal(checks.Log())
		}
	}
	serve := func(request string, do func()) {
		t.Helper()
		await(request)
		do()
		testenv.WriteFile(t, filepath.Join(dir, request), "")
	}
	backup := filepath.Join(dir, "backup.rdb")
	serve("backup", func() { operator.MustRun(t, "backup", "--addr", c.Leader().RespAddr, "-o", backup) })
	serve("restore", func() { operator.MustRun(t, "restore", backup, "--addr", c.Leader().RespAddr, "--yes") })
	serve("failover", func() { c.Leader().Kill9() })
	await("nothing")
}
