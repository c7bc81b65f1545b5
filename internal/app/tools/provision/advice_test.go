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

func TestOnlyAChangedFlagIsLeftForApply(t *testing.T) {
	f := folder(t.TempDir())
	for i, c := range []struct {
		o       Init
		changed string
	}{
		{Init{Hosts: founders, MaxMemory: "2gb", Zones: []string{"a", "b", "c"}}, ""},
		{Init{Hosts: founders, MaxMemory: "2gb", Zones: []string{"a", "b", "c"}}, ""},
		{Init{Hosts: []string{"db4"}, Add: true, Zones: []string{"d"}}, ""},
		{Init{MaxMemory: "500mb"}, "maxmemory"},
		{Init{Hosts: []string{"db4"}, Zones: []string{"e"}, ArchiveURL: "file:///mnt/a"}, "maxmemory zone archive-url"},
	} {
		out := printedBy(t, f, c.o)
		p, err := f.readPlan()
		testenv.Must(t, err)
		if strings.Join(p.Changed, " ") != c.changed || strings.Contains(out, "config set") != (c.changed == "maxmemory") {
			t.Errorf("case %d has changed %v:\n%s", i, p.Changed, out)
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
