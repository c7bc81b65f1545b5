package provision

import (
	"strings"
	"testing"

	"github.com/redoubtdb/redoubt/internal/base/contract/keptsettings"
	"github.com/redoubtdb/redoubt/internal/base/text/terminal"
	"github.com/redoubtdb/redoubt/internal/testkit/testenv"
)

func printedBy(t *testing.T, f folder, o Init) string {
	t.Helper()
	var out strings.Builder
	o.Dir, o.CADays, o.NodeDays = string(f), 10, 5
	testenv.Must(t, o.Run(terminal.New(nil, &out, &out)))
	return out.String()
}

func TestStepsAfterRetire(t *testing.T) {
	f := newFolder(t)
	testenv.Must(t, runInit(f, Init{Hosts: []string{"db4", "db5"}, Add: true}))
	out := printedBy(t, f, Init{Hosts: []string{"db1", "db2"}, Retire: true})
	rest, found := out, false
	for _, step := range []string{
		"install app.proxy", "for h in db1 db2; do redoubt cluster remove $h", "systemctl disable --now redoubt",
		"for h in db3 db4 db5; do scp", "install redoubt.node &&", "cluster roll", "--production --voters 3",
	} {
		if _, rest, found = strings.Cut(rest, step); !found {
			t.Fatalf("%q is missing or too early:\n%s", step, out)
		}
	}
}

func TestNewLimitNeedsConfigSet(t *testing.T) {
	const advice = "redoubt cluster config set maxmemory 500mb"
	f := folder(t.TempDir())
	for i, c := range []struct {
		o                 Init
		advises, installs bool
	}{
		{Init{Hosts: founders, MaxMemory: "2gb"}, false, true},
		{Init{Hosts: founders, MaxMemory: "2gb"}, false, true},
		{Init{Hosts: founders, MaxMemory: "500mb"}, true, true},
		{Init{MaxMemory: "500mb"}, true, false},
		{Init{}, false, true},
	} {
		out := printedBy(t, f, c.o)
		if strings.Contains(out, "config set") != c.advises || strings.Contains(out, advice) != c.advises ||
			strings.Contains(out, "sudo redoubt install") != c.installs {
			t.Errorf("case %d:\n%s", i, out)
		}
	}
}

func TestKeptSettingNeedsNoLine(t *testing.T) {
	partly := &keptsettings.State{Always: true, Values: keptsettings.Values{keptsettings.MaxMemory: {Text: "5"}}}
	for _, view := range []*keptsettings.View{nil, {}, {State: partly}} {
		var out strings.Builder
		adviseSettings(terminal.New(nil, &out, &out), "db1:6379", []string{"maxmemory 5", "timeout 300"}, view)
		kept := view != nil && view.State != nil
		_, lines, _ := strings.Cut(out.String(), "restart the service:")
		if strings.Contains(lines, "maxmemory") == kept || strings.Contains(out.String(), "cluster config set") != kept ||
			!strings.Contains(lines, "timeout 300") {
			t.Errorf("kept %v:\n%s", kept, &out)
		}
	}
}

func TestFileOfANewFolderNeedsAuthority(t *testing.T) {
	_, s := installed(t)
	f := folder(t.TempDir())
	testenv.Must(t, runInit(f, Init{Hosts: founders, From: s.root.path("etc")}))
	start := func() error { return s.run(Install{File: f.path("db1.node"), Start: true}) }
	expect(t, s.root, "with --authority", "", start)
	testenv.Must(t, s.run(Install{File: f.path("db1.node"), Authority: true}))
	expect(t, s.root, "use --renew", "", start)
}
